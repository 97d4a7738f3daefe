package lock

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
	"rolekey/internal/tpm"
	"rolekey/internal/wake"
	"rolekey/rpc"
)

const (
	watchEvery = 5 * time.Second  // whether the file has changed; a failure is first retried then, too
	checkEvery = 15 * time.Minute // a trial decryption; the TPM may refuse a file that has not changed
)

// Run checks the credential until ctx ends: when the lock key or the file changes, when Report
// asks, and at intervals. It also gets the key for a node that is locked.
func (e *Enrollment) Run(ctx context.Context) error {
	backoff := task.Backoff{First: watchEvery, Max: checkEvery}
	for retry := time.Duration(0); ; {
		stamp := e.stampFile()
		pause := checkEvery
		switch r, ok := e.checkCredential(ctx); {
		case !ok || r.err != nil || r.sealErr != nil:
			retry = backoff.Next(retry)
			pause = retry
		case !r.enrolled:
			pause = math.MaxInt64 // a new file changes the stamp
			retry = 0
		default:
			retry = 0
		}
		if err := e.awaitChange(ctx, stamp, pause); err != nil {
			return err
		}
	}
}

// awaitChange returns when a check is due. Without a lock key, none is.
func (e *Enrollment) awaitChange(ctx context.Context, stamp string, pause time.Duration) error {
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
			if pause <= 0 || e.stampFile() != stamp {
				return nil
			}
		}
	}
}

// stampFile describes the credential's file, and its folder, which may be all that masterd can see.
func (e *Enrollment) stampFile() (stamp string) {
	path := tpm.CredentialPath(e.cfg.Paths)
	for _, p := range []string{filepath.Dir(path), path} {
		if info, err := os.Stat(p); err == nil {
			stamp += fmt.Sprintln(p, info.Size(), info.ModTime().UnixNano())
		}
	}
	return stamp
}

func (e *Enrollment) snapshot() (goal, reading) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.goal, e.last
}

// checkCredential reads the credential and mends it if that is due. ok is false if it was
// interrupted.
func (e *Enrollment) checkCredential(ctx context.Context) (_ reading, ok bool) {
	e.mu.Lock()
	e.begun++
	number := e.begun
	e.mu.Unlock()
	before := e.State()
	if e.useTurn(ctx, e.repairCredential) != nil {
		return reading{}, false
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

// repairCredential returns what the credential holds, after it has sealed the keys if that is due.
func (e *Enrollment) repairCredential(ctx context.Context, g goal, last reading) reading {
	if !g.hasLock() {
		return reading{}
	}
	if e.lacksCredential() {
		return reading{at: time.Now()}
	}
	if g.key.IsZero() || g.mend != mendAny || last.meets(g) {
		r := e.unsealKeys(ctx, g)
		if g.key.IsZero() || g.mend == mendNone || !r.enrolled || r.err != nil || r.meets(g) {
			return r
		}
	}
	sealed := reading{err: e.cfg.Step("seal lock key")}
	if sealed.err == nil {
		sealed = e.sealKeys(ctx, g)
	}
	if sealed.err == nil {
		return sealed
	}
	r := e.unsealKeys(ctx, g) // the old credential may still open the keyring
	r.sealErr = sealed.err
	return r
}

func (e *Enrollment) unsealKeys(ctx context.Context, g goal) reading {
	ctx, cancel := context.WithTimeout(ctx, tpm.Limit)
	defer cancel()
	text, err := tpm.Unseal(ctx, e.cfg.Paths)
	defer clear(text)
	return e.interpretAnswer(reading{keys: parseKeys(g.ctx, text)}, err)
}

func (e *Enrollment) sealKeys(ctx context.Context, g goal) reading {
	ctx, cancel := context.WithTimeout(ctx, tpm.Limit)
	defer cancel()
	text := formatKeys(g.ctx, g.listKeys())
	defer clear(text)
	return e.interpretAnswer(reading{keys: g.listKeys()}, tpm.Seal(ctx, e.cfg.Paths, text))
}

// interpretAnswer completes the reading of a call that has ended with err.
func (e *Enrollment) interpretAnswer(r reading, err error) reading {
	r.at = time.Now()
	r.enrolled = true
	switch {
	case errors.Is(err, tpm.ErrNotEnrolled):
		return reading{at: r.at}
	case errors.Is(err, tpm.ErrNoHelper):
		_, last := e.snapshot()
		_, hidden := os.Lstat(tpm.CredentialPath(e.cfg.Paths))
		return reading{at: r.at, enrolled: last.enrolled || hidden == nil, err: err}
	case err != nil:
		r.keys, r.err = nil, err
	}
	return r
}

// awaitCheck has Run check the credential, and waits for the result until ctx ends.
func (e *Enrollment) awaitCheck(ctx context.Context) error {
	e.mu.Lock()
	earlier := e.begun
	e.mu.Unlock()
	wake.Poke(e.due)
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
