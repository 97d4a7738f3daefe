package services

import (
	"rolekey/cluster"
	"rolekey/internal/grants"
)

// FindTrust returns this node's copy of the service CAs' root certificates and revocations if the copy
// has the given digest, and nil otherwise. The master needs this copy if the cluster was recovered from
// an older state. The caller must not modify the result.
func (f *Follower) FindTrust(digest cluster.Digest) *grants.Trust {
	f.status.mu.Lock()
	defer f.status.mu.Unlock()
	if k := f.status.known; k != nil && k.trust == digest && len(k.Trust.Authorities) > 0 {
		return &k.Trust
	}
	return nil
}
