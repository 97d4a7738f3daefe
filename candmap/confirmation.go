package candmap

import (
	"time"

	"rolekey/internal/times"
)

// confirmation is the last arrival of a map or beacon that left the node fresh. The expiry of
// SSH keys and the trust period count from it. It is dated by the node's own clocks, so that a
// wrong date of the voters shortens neither.
type confirmation struct {
	signed time.Time     // the voters' time; zero if it arrived in an earlier process
	wall   time.Time     // zero if the node was never fresh
	boot   time.Duration // of the start of this process, if it arrived in an earlier one
}

// measureAge returns how long ago the confirmation was. If the wall clock and the boot clock
// differ, it returns the longer time.
func (f confirmation) measureAge(c Clocks) time.Duration {
	return max(c.Wall.Round(0).Sub(f.wall), c.Boot-f.boot)
}

// noteConfirmed returns a fresh lease with its newest verified time as the last confirmation.
func (l Lease) noteConfirmed(c Clocks) Lease {
	if l.confirmed.signed.Equal(l.last) {
		return l
	}
	l.confirmed = confirmation{signed: l.last, wall: l.last, boot: l.arrived}
	if l.Skew(c).Abs() > MaxSkew { // while the clocks agree, there is only one time to save
		l.confirmed.wall = c.Wall.Round(0).Add(l.arrived - c.Boot)
	}
	return l
}

// ConfirmedAt returns when a map or beacon last left the node fresh, by its own wall clock. If
// that clock was behind the voters' and has been set forward since, the result moves with it, up
// to the voters' time. For a node that was never fresh it is Last.
func (l Lease) ConfirmedAt(c Clocks) time.Time {
	f := l.confirmed
	if f.wall.IsZero() {
		return l.last
	}
	byPresentClock := c.Wall.Round(0).Add(f.boot - c.Boot)
	return times.PickLater(f.wall, times.PickEarlier(f.signed, byPresentClock))
}

// savedTimes are the times of a lease that outlast a restart.
type savedTimes struct{ last, confirmed time.Time }

// timeStore is a Store that also keeps the time of the last confirmation. Store itself is
// released, and cannot get more methods.
type timeStore interface {
	saveTimes(savedTimes) error
	// loadConfirmed returns the time that was saved with last. ok is false if it equals last.
	loadConfirmed(last time.Time) (confirmed time.Time, ok bool)
}

var _ timeStore = (*FileStore)(nil)

func (k *Keeper) saveTimes(t savedTimes) error {
	if s, ok := k.cfg.Store.(timeStore); ok {
		return s.saveTimes(t)
	}
	return k.cfg.Store.SaveLast(t.last)
}

// restoreLease sets the lease of a keeper that starts, from the saved time and that of its map.
func (k *Keeper) restoreLease(last, issued time.Time) {
	l := Restored(times.PickLater(last, issued))
	l.confirmed = confirmation{wall: l.last, boot: k.cfg.Clocks().Boot}
	if s, ok := k.cfg.Store.(timeStore); ok {
		if confirmed, differs := s.loadConfirmed(last); differs {
			l.confirmed.wall = confirmed
		}
	}
	k.lease.Store(&l)
}
