package logins

import (
	"sync/atomic"

	"rolekey/noded/system"
)

// loginCounter counts the SSH logins that may change the list of remaining access. Each increase makes the
// master request an access report, which scans all processes.
//
// A login that the map allows cannot change the list, so it is not counted at once. But the node may have
// missed a map that revoked the key, so such logins are counted when it enforces the next map.
type loginCounter struct {
	counted  atomic.Uint64
	deferred atomic.Uint64
}

func (c *loginCounter) addLogin(isGranted bool) {
	if isGranted {
		c.deferred.Add(1)
	} else {
		c.counted.Add(1)
	}
}

// addDeferred counts the logins that an earlier map has allowed.
func (c *loginCounter) addDeferred() { c.counted.Add(c.deferred.Swap(0)) }

// CountLogins returns the number of SSH logins, to any account, that the journal has reported since noded
// started. A login that the map allows is left out until the next call of NoteEnforced.
func (s *Sessions) CountLogins() uint64 { return s.counter.counted.Load() }

// isGranted reports whether the map allows the login e: its account, its key and its client's address.
func (s *Sessions) isGranted(e system.Login, d SSHD) bool {
	// If sshd requires several keys, the journal names only the last one.
	isPlainLogin := d.isNamed(e.Account) && e.From.IsValid() && !e.Certified && !d.SeveralMethods
	if !isPlainLogin || s.cfg.Granted == nil {
		return false
	}

	granted := s.cfg.Granted()
	key, isListed := granted.findKey(e.Key)
	return isListed && granted.Lets(key, e.From.Addr())
}
