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

// computeExpiry returns the time at which sshd should stop accepting the keys of nodes. The argument
// "until" is the current expiry time, which is renewed when less than half of the lease is left. See
// renewLease for the other rules.
func computeExpiry(m *candmap.Map, until, now time.Time, t Trust, changed bool) time.Time {
	lease := m.SSHLease()
	return renewLease(lease, lease/2, until, now, t, changed)
}

// dateByOwnClock returns t with Last replaced by the time of the map's last confirmation on this node's
// clock. Expiry times are computed from that time, because sshd checks them against the same clock.
func (f *Files) dateByOwnClock(t Trust) Trust {
	if f.cfg.ConfirmedAt != nil {
		t.Last = f.cfg.ConfirmedAt()
	}
	return t
}

// renewLease returns the expiry time to write for a set of keys. The argument "until" is their current
// expiry time.
//
// While the map is fresh, the expiry is reset to now+lease in three cases:
//   - The argument "changed" is true, so the lines are rewritten anyway.
//   - The remaining time is shorter than the argument "least".
//   - The remaining time is longer than the lease, because the lease was shortened.
//
// While the map is stale, the current expiry is kept, but capped at t.Last+lease. An expiry at or
// before t.Last is also replaced by t.Last+lease. That happens if the expiry is unknown after a
// restart, or was computed from a slow clock that has since been corrected.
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
