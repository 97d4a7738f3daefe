package vault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/task"
	"rolekey/seal"
	"rolekey/seal/tpm"
)

// sealTimeout is how long a change of the lock key waits for the TPM. It is shorter than the time that
// noded allows masterd for creating the keys of a new candidate.
const sealTimeout = 20 * time.Second

// Enrollment keeps the current lock key in the TPM credential, a file sealed by the machine's TPM, if
// that file exists. Its methods may be called concurrently.
//
// The credential and the keyring cannot be changed in one atomic step. So when the lock key changes,
// the credential first gets both keys, then the keyring is locked with the new key, and finally the old
// key is removed from the credential.
type Enrollment struct {
	cfg         LockConfig
	unsealed    func(fits bool)
	sealTimeout time.Duration

	tpmLock sync.Mutex // serializes calls to the TPM helper; must be acquired before mu
	due     chan struct{}
	checked task.Bell

	mu        sync.Mutex
	goal      goal
	last      credentialState
	interrupt context.CancelCauseFunc // cancels the TPM call of the goroutine that holds e.tpmLock
	urgent    bool                    // true while a change of the lock key waits for or holds e.tpmLock
	begun     uint64                  // number of credential checks started so far
	ended     uint64                  // sequence number of the last check that ran to completion
}

// goal describes which lock keys the TPM credential should hold.
type goal struct {
	ctx seal.Context
	id  seal.KeyID // ID of the key that locks the keyring; zero if there is no lock key

	// key is the current lock key, or zero while the node waits to be unlocked. next is its replacement
	// during a key change, and zero otherwise.
	key, next seal.LockKey
	reseal    resealPolicy
}

// resealPolicy specifies when masterd reseals the TPM credential without an administrator's command. If
// the credential breaks while masterd is running and the lock key is unchanged, somebody else must have
// changed the machine. masterd then only reports the problem.
type resealPolicy int

const (
	resealNever    resealPolicy = iota
	resealOutdated              // after startup: reseal a credential that decrypts but holds the wrong keys
	resealAny                   // after a lock key change: reseal even a credential that does not decrypt
)

func (g goal) listKeys() []seal.LockKey {
	return slices.DeleteFunc([]seal.LockKey{g.key, g.next}, seal.LockKey.IsZero)
}

// hasLock reports whether there is a keyring that needs a lock key.
func (g goal) hasLock() bool { return g.id != seal.KeyID{} }

func (g goal) equals(o goal) bool {
	return g.ctx == o.ctx && g.id == o.id && g.key.ID() == o.key.ID() && g.next.ID() == o.next.ID()
}

// credentialState is the result of the last attempt to read or write the TPM credential.
type credentialState struct {
	at       time.Time // time of the attempt; zero if there has been none
	enrolled bool
	keys     []seal.LockKey
	err      error // why the keys in the credential could not be determined
	sealErr  error // why the desired keys could not be sealed into the credential
}

func (r credentialState) holds(id seal.KeyID) bool {
	return slices.ContainsFunc(r.keys, func(k seal.LockKey) bool { return k.ID() == id })
}

// meets reports whether the credential holds exactly the lock keys that g requires.
func (r credentialState) meets(g goal) bool {
	return slices.EqualFunc(r.keys, g.listKeys(), func(a, b seal.LockKey) bool { return a.ID() == b.ID() })
}

// NewEnrollment returns the Enrollment for the machine whose files are in cfg.Paths. The caller must
// start Run. While the node is locked, the callback unsealed is called after each attempt to get the
// lock key from the TPM. The callback's parameter fits is true if the right key was obtained.
func NewEnrollment(cfg LockConfig, unsealed func(fits bool)) *Enrollment {
	return &Enrollment{cfg: cfg.withDefaults(), unsealed: unsealed, sealTimeout: sealTimeout, due: make(chan struct{}, 1)}
}

// track records the ID of the key that locks the keyring on disk. The argument key is the lock key
// itself, or zero if the node does not have the key. If these values differ from the recorded ones,
// track requests a check of the TPM credential.
func (e *Enrollment) track(ctx seal.Context, id seal.KeyID, key seal.LockKey) {
	if e == nil {
		return
	}

	e.mu.Lock()
	defer e.mu.Unlock()

	g := goal{ctx: ctx, id: id, key: key, reseal: max(e.goal.reseal, resealOutdated)}
	if g.equals(e.goal) {
		return
	}

	if !g.hasLock() {
		g = goal{}
		e.last = credentialState{}
	}
	e.goal = g
	task.Poke(e.due)
}

// listUnsealed returns the lock keys that the TPM credential held at the last check. pending is true if
// there may be a credential, but the first check has not finished yet.
func (e *Enrollment) listUnsealed() (keys []seal.LockKey, pending bool) {
	if e == nil {
		return nil, false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.last.keys), e.last.at.IsZero() && !e.lacksCredential()
}

// isEnrolled reports whether the machine had a TPM credential at the last check. known is false if
// there has been no check, or the check could not tell.
func (e *Enrollment) isEnrolled() (enrolled, known bool) {
	if e == nil {
		return false, false
	}
	_, r := e.snapshot()
	return r.enrolled, !r.at.IsZero() && (r.enrolled || r.err == nil)
}

// lacksCredential reports whether the TPM credential's file is known not to exist. It returns false if
// masterd lacks permission to look into the directory, in which case only the TPM helper can tell.
func (e *Enrollment) lacksCredential() bool {
	return atomicfile.Missing(tpm.CredentialPath(e.cfg.Paths))
}

var errInterrupted = errors.New("the lock key is changing")

// addNext seals both the current and the next lock key into the TPM credential. It is called before the
// keyring is locked with next. A TPM failure is not returned as an error, because the key change may be
// a revocation and must go ahead. The credential is then reported as stale.
func (e *Enrollment) addNext(ctx seal.Context, key, next seal.LockKey) error {
	if e == nil {
		return nil
	}

	g := goal{ctx: ctx, id: key.ID(), key: key, next: next, reseal: resealAny}
	defer e.seizeTPM(g)()

	r := credentialState{at: time.Now()}
	if !e.lacksCredential() {
		if err := e.cfg.Step("seal both keys"); err != nil {
			return err
		}
		call, cancel := context.WithTimeoutCause(context.Background(), e.sealTimeout, fmt.Errorf("waited for %s", e.sealTimeout))
		defer cancel()
		r = e.sealKeys(call, g)
	}
	if r.enrolled && r.err != nil {
		e.cfg.Log.Error("the lock key changes although the TPM has not sealed the next one", zap.Error(r.err))
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	e.last = r
	return nil
}

// seizeTPM sets e.goal to g, cancels any TPM call in progress, and acquires e.tpmLock. The returned
// function releases e.tpmLock and requests a check of the credential.
func (e *Enrollment) seizeTPM(g goal) (release func()) {
	e.mu.Lock()
	e.goal = g
	e.urgent = true
	if e.interrupt != nil {
		e.interrupt(errInterrupted)
	}
	e.mu.Unlock()

	e.tpmLock.Lock()
	return func() {
		e.mu.Lock()
		e.urgent = false
		e.mu.Unlock()
		e.tpmLock.Unlock()
		task.Poke(e.due)
	}
}

// useTPM calls f while holding e.tpmLock, the mutex that serializes TPM calls. f gets the desired and the
// last known state of the TPM credential, and useTPM stores the state that f returns. If a change of
// the lock key interrupts f, useTPM stores nothing and returns errInterrupted.
func (e *Enrollment) useTPM(ctx context.Context, f func(context.Context, goal, credentialState) credentialState) error {
	e.tpmLock.Lock()
	defer e.tpmLock.Unlock()

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	e.mu.Lock()
	g := e.goal
	last := e.last
	urgent := e.urgent
	e.interrupt = cancel
	e.mu.Unlock()
	if urgent {
		return errInterrupted
	}

	r := f(ctx, g, last)

	e.mu.Lock()
	defer e.mu.Unlock()
	if ctx.Err() != nil || !e.goal.hasLock() {
		return context.Cause(ctx)
	}

	e.last = r
	if g.equals(e.goal) && !g.key.IsZero() && (r.meets(g) || (!r.enrolled && r.err == nil)) {
		e.goal.reseal = resealNever
	}
	return nil
}

// ErrNoLockKey is returned by Enroll if the candidate has no lock key to seal.
var ErrNoLockKey = cluster.Errorf(cluster.CodeConflict, "this node has no lock key, because autolock is off").
	WithHint("on the master: gnt-cluster modify --autolock=yes")

// Enroll seals the lock key with the TPM, creating the credential or replacing an existing one. A
// process running as root must have called tpm.Permit first.
func (e *Enrollment) Enroll(ctx context.Context) error {
	var failed error
	err := e.useTPM(ctx, func(ctx context.Context, g goal, last credentialState) credentialState {
		if g.key.IsZero() {
			failed = ErrNoLockKey
			return last
		}

		ctx, cancel := context.WithTimeout(ctx, tpm.Limit)
		defer cancel()

		text := formatKeys(g.ctx, g.listKeys())
		defer clear(text)
		failed = tpm.Enroll(ctx, e.cfg.Paths, text)
		if failed != nil {
			return last
		}
		return credentialState{at: time.Now(), enrolled: true, keys: g.listKeys()}
	})

	switch {
	case errors.Is(err, errInterrupted):
		return cluster.Errorf(cluster.CodeUnavailable, "%v", err).WithHint("try again in a moment")
	case err != nil:
		return err
	case errors.Is(failed, tpm.ErrNoHelper):
		return cluster.Errorf(cluster.CodeConflict, "%v", failed).WithHint("systemctl restart %s", tpm.SocketUnit)
	}
	return failed
}
