package vault

import (
	"context"
	"errors"
	"time"

	"rolekey/internal/atomicfile"
	"rolekey/rpc"
	"rolekey/seal/tpm"
)

// Timeouts for Report's wait for the TPM. brokenLimit applies if the last check found a problem, so
// that a broken TPM does not delay jobs for long.
const (
	trialLimit  = 20 * time.Second
	brokenLimit = 3 * time.Second
)

// Report requests a trial decryption of the TPM credential, and returns the resulting state. If the TPM
// takes too long, Report returns the previous state if that showed a problem, and TPMUnknown otherwise.
func (e *Enrollment) Report(ctx context.Context) rpc.TPMState {
	limit := trialLimit
	if e.State().Problem != "" {
		limit = brokenLimit
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	late := e.awaitCheck(ctx) != nil
	s := e.State()
	if late && s.Problem == "" && !e.lacksCredential() {
		return rpc.TPMState{Status: rpc.TPMUnknown}
	}
	return s
}

// State returns whether the TPM can unlock this node, according to the last check.
func (e *Enrollment) State() rpc.TPMState {
	g, r := e.snapshot()
	switch {
	case !g.hasLock():
		return rpc.TPMState{}
	case r.holds(g.id):
		return rpc.TPMState{Status: rpc.TPMUnlocks}
	case errors.Is(r.err, tpm.ErrNoHelper) && r.enrolled:
		return rpc.TPMState{Status: rpc.TPMNoHelper, Problem: r.err.Error()}
	case r.enrolled:
		return rpc.TPMState{Status: rpc.TPMStale, Problem: r.explainMismatch()}
	case r.err != nil:
		return rpc.TPMState{Status: rpc.TPMUnknown, Problem: r.err.Error()}
	}
	return e.checkLoadedCredential(g)
}

func (r credentialState) explainMismatch() string {
	switch {
	case r.sealErr != nil:
		return r.sealErr.Error()
	case r.err != nil:
		return r.err.Error()
	case len(r.keys) == 0:
		return "the credential holds no lock key of this node"
	}
	return "the credential holds an earlier lock key"
}

// checkLoadedCredential checks the credential that the service manager passes to masterd. There is such
// a credential only if the administrator has configured it in a unit file. checkLoadedCredential
// returns TPMStale if that credential lacks the current lock key, and the zero state otherwise.
func (e *Enrollment) checkLoadedCredential(g goal) rpc.TPMState {
	if e.cfg.Credential == "" || atomicfile.Missing(e.cfg.Credential) || (credentialState{keys: readKeys(g.ctx, e.cfg.Credential)}).holds(g.id) {
		return rpc.TPMState{}
	}
	return rpc.TPMState{Status: rpc.TPMStale, Problem: "the credential that the service manager gave to masterd does not hold the lock key"}
}
