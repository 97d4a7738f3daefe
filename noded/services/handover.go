package services

import (
	"rolekey/cluster"
	"rolekey/internal/grants"
)

// FindTrust returns the roots and revocations that this node has, if they have the given digest,
// else nil. A master that continues from an older state needs them. The caller must not modify them.
func (f *Follower) FindTrust(digest cluster.Digest) *grants.Trust {
	f.status.mu.Lock()
	defer f.status.mu.Unlock()
	if k := f.status.known; k != nil && k.trust == digest && len(k.Trust.Authorities) > 0 {
		return &k.Trust
	}
	return nil
}
