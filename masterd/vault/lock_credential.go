package vault

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/task"
	"rolekey/rpc"
	"rolekey/seal/tpm"
)

const (
	// watchEvery is how often the TPM credential's file is checked for changes. It is also the delay
	// before the first retry after a failure.
	watchEvery = 5 * time.Second

	// checkEvery is the interval between trial decryptions of the credential. They are needed because
	// the TPM may start to refuse a file that has not changed.
	checkEvery = 15 * time.Minute
)

// Run keeps checking the TPM credential until ctx is done. It checks when the lock key or the
// credential's file changes, when Report asks for it, and periodically. If the node is locked, the
// check also obtains the lock key from the TPM.
func (e *Enrollment) Run(ctx context.Context) error {
	backoff := task.Backoff{First: watchEvery, Max: checkEvery}
	for retry := time.Duration(0); ; {
		fingerprint := e.fingerprintFile()
		pause := checkEvery
		switch r, ok := e.checkCredential(ctx); {
		case !ok || r.err != nil || r.sealErr != nil:
			retry = backoff.Next(retry)
			pause = retry
		case !r.enrolled:
			pause = math.MaxInt64 // no periodic check is needed; awaitChange notices a new credential file
			retry = 0
		default:
			retry = 0
		}

		if err := e.awaitChange(ctx, fingerprint, pause); err != nil {
			return err
		}
	}
}

// awaitChange blocks until the credential should be checked again: a check was requested, the file's
// metadata differs from fingerprint, or pause has elapsed. If the keyring has no lock key, it waits only for
// a request.
func (e *Enrollment) awaitChange(ctx context.Context, fingerprint string, pause time.Duration) error {
	var tick <-chan time.Time
	if g, _ := e.snapshot(); g.hasLock() {
		ticker := time.NewTicker(watchEvery)
		defer ticker.Stop()
		tick = ticker.C
	}

	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-e.due:
			return nil
		case <-tick:
			pause -= watchEvery
			if pause <= 0 || e.fingerprintFile() != fingerprint {
				return nil
			}
		}
	}
}

// fingerprintFile returns the size and modification time of the credential's file and of its directory, as a
// string for detecting changes. The directory is included because masterd may lack permission to look
// inside it.
func (e *Enrollment) fingerprintFile() (fingerprint string) {
	path := tpm.CredentialPath(e.cfg.Paths)
	for _, p := range []string{filepath.Dir(path), path} {
		if info, err := os.Stat(p); err == nil {
			fingerprint += fmt.Sprintln(p, info.Size(), info.ModTime().UnixNano())
		}
	}
	return fingerprint
}

func (e *Enrollment) snapshot() (goal, credentialState) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.goal, e.last
}

// checkCredential decrypts the TPM credential, reseals it if necessary, and returns the result. ok is
// false if the check was interrupted.
func (e *Enrollment) checkCredential(ctx context.Context) (_ credentialState, ok bool) {
	e.mu.Lock()
	e.begun++
	number := e.begun
	e.mu.Unlock()

	before := e.State()
	if e.useTPM(ctx, e.repairCredential) != nil {
		return credentialState{}, false
	}

	e.mu.Lock()
	e.ended = number
	g := e.goal
	r := e.last
	e.mu.Unlock()

	e.checked.Ring()
	e.logChange(before, e.State())
	if g.hasLock() && g.key.IsZero() {
		e.unsealed(r.holds(g.id))
	}
	return r, true
}

func (e *Enrollment) logChange(before, now rpc.TPMState) {
	switch {
	case now == before:
	case now.Problem != "":
		e.cfg.Log.Error("the TPM does not unlock this node", zap.String("reason", now.Problem))
	case now.Status == rpc.TPMUnlocks:
		e.cfg.Log.Info("the TPM's credential holds the lock key")
	}
}

// repairCredential returns what the TPM credential contains. If the credential does not hold the lock
// keys in g, repairCredential first seals these keys into the credential, provided that g.reseal allows
// it.
func (e *Enrollment) repairCredential(ctx context.Context, g goal, last credentialState) credentialState {
	if !g.hasLock() {
		return credentialState{}
	}
	if e.lacksCredential() {
		return credentialState{at: time.Now()}
	}

	if g.key.IsZero() || g.reseal != resealAny || last.meets(g) {
		r := e.unsealKeys(ctx, g)
		if g.key.IsZero() || g.reseal == resealNever || !r.enrolled || r.err != nil || r.meets(g) {
			return r
		}
	}

	sealed := credentialState{err: e.cfg.Step("seal lock key")}
	if sealed.err == nil {
		sealed = e.sealKeys(ctx, g)
	}
	if sealed.err == nil {
		return sealed
	}

	// Sealing has failed. Read the old credential, which may still hold the key that opens the keyring.
	r := e.unsealKeys(ctx, g)
	r.sealErr = sealed.err
	return r
}

func (e *Enrollment) unsealKeys(ctx context.Context, g goal) credentialState {
	ctx, cancel := context.WithTimeout(ctx, tpm.Limit)
	defer cancel()
	text, err := tpm.Unseal(ctx, e.cfg.Paths)
	defer clear(text)
	return e.interpretAnswer(credentialState{keys: parseKeys(g.ctx, text)}, err)
}

func (e *Enrollment) sealKeys(ctx context.Context, g goal) credentialState {
	ctx, cancel := context.WithTimeout(ctx, tpm.Limit)
	defer cancel()
	text := formatKeys(g.ctx, g.listKeys())
	defer clear(text)
	return e.interpretAnswer(credentialState{keys: g.listKeys()}, tpm.Seal(ctx, e.cfg.Paths, text))
}

// interpretAnswer converts the result of a call to the TPM helper into a credentialState. r holds the
// keys that were sealed or unsealed, and err is the call's error.
func (e *Enrollment) interpretAnswer(r credentialState, err error) credentialState {
	r.at = time.Now()
	r.enrolled = true

	switch {
	case errors.Is(err, tpm.ErrNotEnrolled):
		return credentialState{at: r.at}
	case errors.Is(err, tpm.ErrNoHelper):
		_, last := e.snapshot()
		_, hidden := os.Lstat(tpm.CredentialPath(e.cfg.Paths))
		return credentialState{at: r.at, enrolled: last.enrolled || hidden == nil, err: err}
	case err != nil:
		r.keys, r.err = nil, err
	}
	return r
}

// awaitCheck asks Run for a new check of the credential, and waits until that check has finished or ctx
// is done.
func (e *Enrollment) awaitCheck(ctx context.Context) error {
	e.mu.Lock()
	earlier := e.begun
	e.mu.Unlock()

	task.Poke(e.due)
	for {
		checked := e.checked.Wait()
		e.mu.Lock()
		done := e.ended > earlier
		e.mu.Unlock()
		if done {
			return nil
		}

		select {
		case <-checked:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
