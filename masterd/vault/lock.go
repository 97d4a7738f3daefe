package vault

import (
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/internal/report/finding"
	"rolekey/seal"
)

// The code in lock*.go implements autolock: it encrypts a candidate's keyring with a lock key, so that
// the candidate's disk alone reveals nothing.
//
// The lock key is random, and different on each candidate. A directory next to the keyring holds a copy
// of it for each person who may unlock the candidate, encrypted to that person's public key. The
// plaintext key is also kept in a file on a memory file system, so masterd can restart unattended.
// After a reboot, a person must unlock the candidate, unless its TPM does; see Enrollment.
//
// A change of the lock may be interrupted at any moment. The encrypted copies of the key that opens the
// keyring are then still on disk, and Follow completes the change.

// LockConfig configures a Lock or an Enrollment. Only Paths is required.
type LockConfig struct {
	Paths      paths.Layout
	Credential string                // path of the file in which the service manager passes the lock key
	InMemory   func(dir string) bool // reports whether dir is lost at a reboot; if nil, statfs is used
	Step       func(step string) error
	Log        *zap.Logger
	Enrollment *Enrollment // if nil, the TPM is not used
}

// Lock opens and locks one keyring. Its methods must not be called concurrently.
type Lock struct {
	cfg                 LockConfig
	key                 seal.LockKey // lock key of the opened keyring; zero if the keyring has no lock
	next                seal.LockKey // lock key to which Follow is switching the keyring
	warnedNotKept       bool         // whether the warning that the key cannot be kept in memory was logged
	warnedOldCredential bool         // whether the warning that the service manager's key is outdated was logged

	// seen has, by person, the hash of the encrypted copy of the lock key as this process wrote it or
	// first read it.
	seen map[string]seenCopy
}

// NewLock returns a Lock for the keyring in cfg.Paths. It does not read any file.
func NewLock(cfg LockConfig) *Lock {
	return &Lock{cfg: cfg.withDefaults(), seen: map[string]seenCopy{}}
}

func (cfg LockConfig) withDefaults() LockConfig {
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

// MakeLockedError returns the error for a candidate that waits for somebody to unlock it.
func MakeLockedError(node cluster.Name) *cluster.Error {
	name := "NODE"
	if node != "" {
		name = string(node)
	}
	return cluster.Errorf(cluster.CodeLocked, "this master candidate is locked: its keys wait for somebody to unlock them").
		WithHint("%s", finding.DescribeUnlock(name))
}

// ErrUnsealing means that the TPM has not answered yet, so it is not known whether it unlocks this
// node. It is the only error with CodeUnavailable that Open returns.
var ErrUnsealing = cluster.Errorf(cluster.CodeUnavailable, "it is asking the TPM for its lock key").WithHint("try again in a moment")

// Open opens the keyring. If the keyring is locked and this machine does not have the lock key, Open
// returns an error with CodeLocked, or ErrUnsealing while the TPM's first answer is pending.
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
		return nil, MakeLockedError("")
	}
	if err != nil {
		return nil, err
	}

	l.key = fits
	// Sync the directory first, because Enrollment.track lets the TPM credential drop the previous lock
	// key. masterd may have exited in the middle of a key change. Until the sync, a power cut could
	// then bring back the previous keyring, which needs the previous key.
	if fits.IsZero() || atomicfile.SyncDir(l.cfg.Paths.MasterdDir()) == nil {
		l.cfg.Enrollment.track(ctx, id, fits)
	}
	return ring, nil
}

// warnOfCredential logs a warning, once, if the service manager has passed in a lock key. It is called
// when no available key opens the keyring, so the service manager's key must be outdated.
func (l *Lock) warnOfCredential() {
	if l.warnedOldCredential || l.cfg.Credential == "" || atomicfile.Missing(l.cfg.Credential) {
		return
	}
	l.warnedOldCredential = true
	l.cfg.Log.Warn("the lock key from the service manager does not fit: encrypt the current one again, see docs/unlock.rst",
		zap.String("file", l.cfg.Credential))
}

// Unlock accepts a lock key in text form from a person. If it is the right key, Open succeeds from then
// on.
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
