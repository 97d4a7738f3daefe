package vault

import (
	"errors"
	"fmt"
	"os"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/rpc"
	"rolekey/seal"
)

// ringLocked returns the keyring, opening or creating it if necessary. o holds the autolock settings,
// and may be nil. If autolock is on and the keyring is still unused, ringLocked also encrypts the
// keyring with a lock key. Private keys are then protected from the moment they are first written to
// disk.
func (v *Vault) ringLocked(ctx seal.Context, o *rpc.LockOrder) (*seal.Keyring, error) {
	if o != nil && o.On && v.hasUnlockedLeftovers() {
		if reply := v.destroyLocked(); len(reply.Problems) > 0 {
			return nil, fmt.Errorf("create candidate keys: remove those of an earlier promotion: %q", reply.Problems)
		}
	}

	if v.ring != nil && v.ring.Context() == ctx {
		return v.ring, nil
	}

	ring, err := v.findRing(ctx)
	if err == nil && o != nil && o.On && v.unused() {
		if err = v.lock.Follow(ring, *o); err == nil {
			err = ring.DropRetiring()
		}
	}
	if err != nil {
		return nil, fmt.Errorf("create candidate keys: %w", err)
	}
	return ring, nil
}

// hasUnlockedLeftovers reports whether an interrupted promotion to master candidate has left private
// keys on disk while the keyring is unencrypted. Anybody with the disk can read such keys. No map lists
// the keys: they have no certificate yet, and this node has never run raft with them.
func (v *Vault) hasUnlockedLeftovers() bool {
	if _, locked, err := seal.LockID(v.at.Keyring()); err != nil || locked {
		return false
	}
	return atomicfile.Missing(v.at.CandidateCert()) && atomicfile.Missing(v.at.RaftDB()) && !v.unused()
}

func (v *Vault) findRing(ctx seal.Context) (*seal.Keyring, error) {
	if err := os.MkdirAll(v.at.MasterdDir(), 0o700); err != nil {
		return nil, err
	}

	ring, err := v.lock.Open(ctx)
	if cluster.CodeOf(err) == cluster.CodeLocked && v.unused() {
		// The machine stopped before it created its first key, so the locked keyring protects nothing.
		// Replace the keyring instead of making somebody unlock it.
		if err = atomicfile.Remove(v.at.Keyring()); err == nil {
			err = seal.ErrKeyringMissing
		}
	}

	if errors.Is(err, seal.ErrKeyringMissing) {
		return seal.Ensure(v.at.Keyring(), ctx, v.sealed()...)
	}
	return ring, err
}

// sealed returns the paths of the files and directories that are encrypted with the keyring.
func (v *Vault) sealed() []string {
	return []string{v.at.SigningKey(), v.at.NextSigningKey(), v.at.CandidateKey(), v.at.NextCandidateKey(), v.at.RaftDB(), v.at.SnapshotDir()}
}

// unused reports whether none of the files that are encrypted with the keyring exists.
func (v *Vault) unused() bool {
	for _, p := range v.sealed() {
		if !atomicfile.Missing(p) {
			return false
		}
	}
	return true
}
