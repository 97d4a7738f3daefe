package lock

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
	"rolekey/internal/tpm"
	"rolekey/internal/wake"
	"rolekey/seal"
)

// sealLimit is how long a change of the lock key waits for the TPM. It is below the time that
// noded gives masterd to make the keys of a new candidate.
const sealLimit = 20 * time.Second

// Enrollment keeps the lock key in the TPM's credential, if the machine has one. Its methods may
// be called concurrently.
//
// The credential and the keyring cannot change in one step. So the credential first gets both
// keys, then the keyring changes, and then the credential loses the old key.
type Enrollment struct {
	cfg       Config
	unsealed  func(fits bool)
	sealLimit time.Duration

	turn    sync.Mutex // held during calls of the helper, and locked before mu
	due     chan struct{}
	checked wake.Bell

	mu        sync.Mutex
	goal      goal
	last      reading
	interrupt context.CancelCauseFunc // ends the call of whoever has the turn
	urgent    bool                    // a change of the lock key waits for the turn
	begun     uint64                  // checks
	ended     uint64                  // the number of the newest check that was not interrupted
}

// goal says what the credential should hold.
type goal struct {
	ctx       seal.Context
	id        seal.KeyID   // of the key that locks the keyring; zero: none does
	key, next seal.LockKey // key is zero while the node is locked, next unless the key is changing
	mend      mending
}

// mending says which credentials are replaced without an administrator's command. What goes wrong
// while masterd runs with one key is only reported: somebody else has changed the machine.
type mending int

const (
	mendNone     mending = iota
	mendOutdated         // after a start: one that decrypts to other keys
	mendAny              // after a change of the lock key
)

func (g goal) listKeys() []seal.LockKey {
	return slices.DeleteFunc([]seal.LockKey{g.key, g.next}, seal.LockKey.IsZero)
}

// hasLock reports whether there is a keyring that needs a lock key.
func (g goal) hasLock() bool { return g.id != seal.KeyID{} }

func (g goal) equals(o goal) bool {
	return g.ctx == o.ctx && g.id == o.id && g.key.ID() == o.key.ID() && g.next.ID() == o.next.ID()
}

// reading is what is known about the credential.
type reading struct {
	at       time.Time // zero: nothing is known
	enrolled bool
	keys     []seal.LockKey
	err      error // why the keys are unknown
	sealErr  error // why they are not those of the goal
}

func (r reading) holds(id seal.KeyID) bool {
	return slices.ContainsFunc(r.keys, func(k seal.LockKey) bool { return k.ID() == id })
}

// meets reports whether the credential has the keys of the goal, and no others.
func (r reading) meets(g goal) bool {
	return slices.EqualFunc(r.keys, g.listKeys(), func(a, b seal.LockKey) bool { return a.ID() == b.ID() })
}

// NewEnrollment returns the enrollment of the machine in cfg.Paths. It needs Run. While the node
// is locked, unsealed is called after each attempt to get the key from the TPM.
func NewEnrollment(cfg Config, unsealed func(fits bool)) *Enrollment {
	return &Enrollment{cfg: cfg.withDefaults(), unsealed: unsealed, sealLimit: sealLimit, due: make(chan struct{}, 1)}
}

// track notes which key locks the keyring on disk. key is zero if the node does not have it.
func (e *Enrollment) track(ctx seal.Context, id seal.KeyID, key seal.LockKey) {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	g := goal{ctx: ctx, id: id, key: key, mend: max(e.goal.mend, mendOutdated)}
	if g.equals(e.goal) {
		return
	}
	if !g.hasLock() {
		g = goal{}
		e.last = reading{}
	}
	e.goal = g
	wake.Poke(e.due)
}

// listUnsealed returns the keys that the TPM has yielded. pending is true if it is still to be
// asked for the first time.
func (e *Enrollment) listUnsealed() (keys []seal.LockKey, pending bool) {
	if e == nil {
		return nil, false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.last.keys), e.last.at.IsZero() && !e.lacksCredential()
}

// isEnrolled returns the result of the last check, if that could tell.
func (e *Enrollment) isEnrolled() (enrolled, known bool) {
	if e == nil {
		return false, false
	}
	_, r := e.snapshot()
	return r.enrolled, !r.at.IsZero() && (r.enrolled || r.err == nil)
}

// lacksCredential is false if masterd may not look into the folder. Only the helper can tell then.
func (e *Enrollment) lacksCredential() bool {
	return atomicfile.Missing(tpm.CredentialPath(e.cfg.Paths))
}

var errInterrupted = errors.New("the lock key is changing")

// addNext seals the next key beside the one in use, before the keyring changes. A TPM that fails
// is no error, because the change may be a revocation: the credential is then reported as stale.
func (e *Enrollment) addNext(ctx seal.Context, key, next seal.LockKey) error {
	if e == nil {
		return nil
	}
	g := goal{ctx: ctx, id: key.ID(), key: key, next: next, mend: mendAny}
	defer e.seizeTurn(g)()
	r := reading{at: time.Now()}
	if !e.lacksCredential() {
		if err := e.cfg.Step("seal both keys"); err != nil {
			return err
		}
		call, cancel := context.WithTimeoutCause(context.Background(), e.sealLimit, fmt.Errorf("waited for %s", e.sealLimit))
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

// seizeTurn sets the goal, and interrupts whoever has the turn.
func (e *Enrollment) seizeTurn(g goal) (release func()) {
	e.mu.Lock()
	e.goal = g
	e.urgent = true
	if e.interrupt != nil {
		e.interrupt(errInterrupted)
	}
	e.mu.Unlock()
	e.turn.Lock()
	return func() {
		e.mu.Lock()
		e.urgent = false
		e.mu.Unlock()
		e.turn.Unlock()
		wake.Poke(e.due)
	}
}

// useTurn calls f with the current goal and the last reading, and stores the reading that f returns.
// A change of the lock key interrupts it.
func (e *Enrollment) useTurn(ctx context.Context, f func(context.Context, goal, reading) reading) error {
	e.turn.Lock()
	defer e.turn.Unlock()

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
		e.goal.mend = mendNone
	}
	return nil
}

// ErrNoLockKey refuses to enroll a candidate whose keyring is not locked.
var ErrNoLockKey = cluster.Errorf(cluster.CodeConflict, "this node has no lock key, because autolock is off").
	WithHint("on the master: gnt-cluster modify --autolock=yes")

// Enroll seals the lock key, whether or not there is a credential. Root must have called tpm.Permit.
func (e *Enrollment) Enroll(ctx context.Context) error {
	var failed error
	err := e.useTurn(ctx, func(ctx context.Context, g goal, last reading) reading {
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
		return reading{at: time.Now(), enrolled: true, keys: g.listKeys()}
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
