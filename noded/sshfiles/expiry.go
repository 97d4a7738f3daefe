package sshfiles

import (
	"time"

	"rolekey/candmap"
)

// Trust says how recent the map is. The expiry time of the keys depends on it.
type Trust struct {
	Fresh bool
	Last  time.Time // the newest time at which the cluster confirmed the map
}

// computeExpiry returns the time at which sshd shall stop accepting the keys of nodes. A new time
// is due when half of the lease is over.
func computeExpiry(m *candmap.Map, until, now time.Time, t Trust, changed bool) time.Time {
	lease := m.SSHLease()
	return renewLease(lease, lease/2, until, now, t, changed)
}

// dateByOwnClock returns t with the time of the last confirmation by this node's clock. Leases
// count from that time, because sshd compares them with the same clock.
func (f *Files) dateByOwnClock(t Trust) Trust {
	if f.cfg.ConfirmedAt != nil {
		t.Last = f.cfg.ConfirmedAt()
	}
	return t
}

// renewLease returns the time at which a lease ends. until is the present one. While the map is
// fresh, a new time is due when the lines change anyway, when less than least is left, and
// when the lease was shortened. Without a fresh map the lease never gets longer. It follows
// from t.Last if until is from before that time: unknown after a restart, or written by a slow
// clock that has been corrected since.
func renewLease(lease, least time.Duration, until, now time.Time, t Trust, changed bool) time.Time {
	if t.Fresh {
		if left := until.Sub(now); !changed && left >= least && left <= lease {
			return until
		}
		return now.Add(lease).Truncate(time.Second)
	}
	bound := t.Last.Add(lease).Truncate(time.Second)
	if !until.After(t.Last) || until.After(bound) {
		return bound
	}
	return until
}
