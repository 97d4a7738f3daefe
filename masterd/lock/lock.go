// Package lock locks the keyring of a candidate, so that its disk alone reveals nothing.
//
// The lock key is random, and other on each candidate. The folder beside the keyring has a
// copy of it for each person who may unlock the candidate, encrypted to that person's public
// key. The open key is also kept in a file in memory. So masterd can be restarted without a
// person, but after a reboot somebody must unlock it, unless its TPM does; see Enrollment.
//
// A change of the lock can be interrupted at any moment. Then the keyring opens with the key
// whose copies are there, and Follow completes the change.
package lock

import (
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/seal"
)

// Config says where the files are. Only Paths is needed.
type Config struct {
	Paths      paths.Layout
	Credential string                // file with the lock key that the service manager decrypted
	InMemory   func(dir string) bool // whether a folder is lost with a reboot; nil: as the kernel says
	Step       func(step string) error
	Log        *zap.Logger
	Enrollment *Enrollment // nil: the TPM is not used
}

// Lock opens and locks one keyring. Its methods must not be called concurrently.
type Lock struct {
	cfg  Config
	key  seal.LockKey // of the open keyring; zero: it is not locked
	next seal.LockKey // that Follow locks the keyring with
	told bool         // that the key cannot be kept
	old  bool         // it was logged that the service manager's key does not fit

	seen map[string]seenCopy // by person: the copy that this process wrote, or read first
}

// New returns the lock of the keyring in cfg.Paths. It reads no file.
func New(cfg Config) *Lock { return &Lock{cfg: cfg.withDefaults(), seen: map[string]seenCopy{}} }

func (cfg Config) withDefaults() Config {
	if cfg.InMemory == nil {
		cfg.InMemory = inMemory
	}
	if cfg.Step == nil {
		cfg.Step = func(string) error { return nil }
	}
	if cfg.Log == nil {
		cfg.Log = zap.NewNop()
	}
	return cfg
}

// Locked returns the error for a candidate that waits for somebody to unlock it.
func Locked(node cluster.Name) *cluster.Error {
	name := "NODE"
	if node != "" {
		name = string(node)
	}
	return cluster.Errorf(cluster.CodeLocked, "this master candidate is locked: its keys wait for somebody to unlock them").
		WithHint("on your workstation: gnt-cluster unlock %s --identity FILE", name)
}

// ErrUnsealing means that it is not yet known whether the TPM unlocks this node. Open returns
// no other error with its code.
var ErrUnsealing = cluster.Errorf(cluster.CodeUnavailable, "it is asking the TPM for its lock key").WithHint("try again in a moment")

// Open opens the keyring. If it is locked and this machine has no key for it, the code of
// the error is CodeLocked, or the error is ErrUnsealing.
func (l *Lock) Open(ctx seal.Context) (*seal.Keyring, error) {
	path := l.cfg.Paths.Keyring()
	id, _, err := seal.LockID(path)
	if err != nil {
		return nil, err
	}

	var fits seal.LockKey
	unsealed, pending := l.cfg.Enrollment.listUnsealed()
	for _, key := range slices.Concat(unsealed, readKeys(ctx, l.cfg.Credential), readKeys(ctx, l.cfg.Paths.LockKey()), []seal.LockKey{l.key}) {
		if key.ID() == id {
			fits = key
		}
	}

	ring, err := seal.OpenLocked(path, ctx, fits)
	if errors.Is(err, seal.ErrLocked) {
		l.cfg.Enrollment.track(ctx, id, fits)
		if pending {
			return nil, ErrUnsealing
		}
		l.warnOfCredential()
		return nil, Locked("")
	}
	if err != nil {
		return nil, err
	}

	l.key = fits
	// masterd may have ended in the middle of a change. The credential keeps the key before this
	// one until no power cut can bring back the keyring before this one.
	if fits.IsZero() || atomicfile.SyncDir(l.cfg.Paths.MasterdDir()) == nil {
		l.cfg.Enrollment.track(ctx, id, fits)
	}
	return ring, nil
}

// warnOfCredential logs, once, that the service manager has a key of an earlier lock.
func (l *Lock) warnOfCredential() {
	if l.old || l.cfg.Credential == "" || atomicfile.Missing(l.cfg.Credential) {
		return
	}
	l.old = true
	l.cfg.Log.Warn("the lock key from the service manager does not fit: encrypt the current one again, see docs/unlock.rst",
		zap.String("file", l.cfg.Credential))
}

// Unlock takes the key that a person brings. If it fits, Open succeeds from then on.
func (l *Lock) Unlock(ctx seal.Context, text []byte) error {
	key, err := seal.ParseLockKey(text, ctx)
	if err == nil {
		var ring *seal.Keyring
		if ring, err = seal.OpenLocked(l.cfg.Paths.Keyring(), ctx, key); err == nil {
			if _, locked := ring.Locked(); !locked {
				return cluster.Errorf(cluster.CodeConflict, "this node is not locked, and has no lock key")
			}
		}
	}
	switch {
	case errors.Is(err, seal.ErrLockTypo), errors.Is(err, seal.ErrLockForeign):
		return cluster.Errorf(cluster.CodeBadFormat, "%v", err)
	case errors.Is(err, seal.ErrWrongLockKey):
		return cluster.Errorf(cluster.CodeBadFormat, "this is an earlier lock key of this node, which opens nothing any more").
			WithHint("decrypt the copy that the node has: gnt-cluster unlock --sealed NAME prints it")
	case err != nil:
		return fmt.Errorf("unlock: %w", err)
	}

	l.key = key
	if err := l.keep(ctx, key); err != nil {
		l.cfg.Log.Warn("this node is unlocked until masterd stops: its lock key is not kept", zap.Error(err))
	}
	return nil
}
