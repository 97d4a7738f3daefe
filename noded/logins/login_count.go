package logins

import (
	"sync/atomic"

	"rolekey/noded/system"
)

// loginCounter counts the SSH logins that may change the list of remaining access. Each increase makes the
// master request an access report, which scans all processes.
//
// A login that the map allows uses no revoked key as far as the node knows, so it is not counted at once.
// But the node may have missed a map that revoked the key, so such logins are counted when it enforces the
// next map.
type loginCounter struct {
	counted  atomic.Uint64
	deferred atomic.Uint64
}

func (c *loginCounter) addLogin(isAllowed bool) {
	if isAllowed {
		c.deferred.Add(1)
	} else {
		c.counted.Add(1)
	}
}

// addDeferred adds the deferred logins to the count.
func (c *loginCounter) addDeferred() { c.counted.Add(c.deferred.Swap(0)) }

// CountLogins returns the number of SSH logins, to any account, that the journal has reported since noded
// started. A login that the map allows is left out until the next call of NoteEnforced, unless the master's queue
// is half full.
func (s *Sessions) CountLogins() uint64 { return s.counter.counted.Load() }

// isAllowed reports whether the map allows the login e: its account, its key and its client's address.
func (s *Sessions) isAllowed(e system.Login, d SSHD) bool {
	// If sshd requires several keys, the journal names only the last one.
	isPlainLogin := d.isNamed(e.Account) && e.From.IsValid() && !e.Certified && !d.SeveralMethods
	if !isPlainLogin || s.cfg.Allowed == nil {
		return false
	}

	allowed := s.cfg.Allowed()
	key, isListed := allowed.findKey(e.Key)
	return isListed && allowed.Lets(key, e.From.Addr())
}
