package candmap

import (
	"time"

	"rolekey/cluster"
)

// confirmation records when the node last received a map or beacon that left its lease valid. The
// expiry of SSH keys and the TrustPeriod are measured from that moment. The moment is read from the
// node's own clocks, so that voters with a wrong date cannot shorten either period.
type confirmation struct {
	// signed is the timestamp that the voters signed. It is zero if the map or beacon arrived before
	// this process started.
	signed time.Time

	// wall is the time of the confirmation by this node's wall clock. It is zero if the node never had
	// a valid lease.
	wall time.Time

	// boot is the boot-clock time at which the map or beacon arrived. If that was before this process
	// started, it is the start time of the process.
	boot time.Duration
}

// measureAge returns how long ago the confirmation was. If the wall clock and the boot clock
// differ, it returns the longer time.
func (f confirmation) measureAge(c Clocks) time.Duration {
	return max(c.Wall.Round(0).Sub(f.wall), c.Boot-f.boot)
}

// withConfirmation returns a copy of l that records the arrival of the newest map or beacon as the last
// confirmation (see ConfirmedAt). The caller must have checked that the lease has not expired.
func (l Lease) withConfirmation(c Clocks) Lease {
	if l.confirmed.signed.Equal(l.last) {
		return l
	}
	l.confirmed = confirmation{signed: l.last, wall: l.last, boot: l.arrived}
	// Use this node's wall clock only if it disagrees with the voters' clocks. Otherwise the
	// confirmation time stays equal to the signed timestamp l.last, and need not be saved separately.
	if l.Skew(c).Abs() > MaxSkew {
		l.confirmed.wall = c.Wall.Round(0).Add(l.arrived - c.Boot)
	}
	return l
}

// ConfirmedAt returns when the node last received a map or beacon that left its lease valid, according
// to the node's wall clock. If the node never had a valid lease, ConfirmedAt returns l.Last().
//
// The wall clock may have been slow at that moment, and been set forward since. The result then moves
// forward too, but not past the timestamp that the voters signed.
func (l Lease) ConfirmedAt(c Clocks) time.Time {
	f := l.confirmed
	if f.wall.IsZero() {
		return l.last
	}
	byPresentClock := c.Wall.Round(0).Add(f.boot - c.Boot)
	return cluster.PickLater(f.wall, cluster.PickEarlier(f.signed, byPresentClock))
}

// savedTimes holds the two times that are kept across a restart: Lease.Last and Lease.ConfirmedAt.
type savedTimes struct{ last, confirmed time.Time }

// restoreLease initializes the lease at startup from the saved times. The argument issued is the issue
// time of the saved map, or zero.
func (k *Keeper) restoreLease(saved Saved, issued time.Time) {
	l := Restored(cluster.PickLater(saved.Last, issued))
	l.confirmed = confirmation{wall: l.last, boot: k.cfg.Clocks().Boot}
	if !saved.Confirmed.IsZero() {
		l.confirmed.wall = saved.Confirmed
	}
	k.lease.Store(&l)
}
