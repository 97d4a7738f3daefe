package candmap

import (
	"time"

	"rolekey/internal/times"
)

// Clocks is one reading of both clocks of a machine. The boot clock also counts while the
// machine sleeps, and nobody can set it. The wall clock may jump.
type Clocks struct {
	Wall time.Time     // CLOCK_REALTIME
	Boot time.Duration // CLOCK_BOOTTIME
}

// Lease tells how long a map stays fresh after the newest verified time. It is a value.
//
// Its current time is the later of two: the wall clock, and the learned time, which is the
// boot clock adjusted to the signers' time. So neither setting the wall clock back nor
// delaying messages makes a lease longer. The zero Lease is stale.
type Lease struct {
	last    time.Time     // newest verified time, of this process or an earlier one
	heard   bool          // this process has verified a time
	arrived time.Duration // when last arrived, by the boot clock; valid if heard
	origin  time.Time     // the time of boot, computed from the signers' time; valid if heard

	confirmed confirmation
}

// Restored returns the lease of a program that starts. It is stale, and ignores times
// before last.
func Restored(last time.Time) Lease { return Lease{last: last.Round(0)} }

// Heard returns the lease after a verified time, which is the time of a map or of a
// beacon. Times before the newest one are replays and change nothing.
//
// A time ahead of the wall clock is accepted: a majority of the voters signed it, and a
// node whose clock is slow must still become fresh. Skew reports the difference.
func (l Lease) Heard(t time.Time, c Clocks) Lease {
	t = t.Round(0)
	if t.Before(l.last) {
		return l
	}
	// Messages can arrive late but not early, so the latest origin is the most exact.
	if origin := t.Add(-c.Boot); !l.heard || origin.After(l.origin) {
		l.origin = origin
	}
	if !l.heard || t.After(l.last) {
		l.last = t
		l.heard = true
		l.arrived = c.Boot
	}
	return l
}

// Followed returns the lease after a newer map came into force, in a cluster whose voters'
// clocks may differ by MaxSkew.
//
// Deprecated: Rolekey does not use it. A Keeper takes the allowance from the map's lease.
func (l Lease) Followed(issued time.Time, c Clocks) Lease { return l.followMap(issued, MaxSkew, c) }

// followMap returns the lease after a newer map came into force. No voter that signed it
// confirms an older map any more, so its time counts even if it is earlier than the newest
// verified time.
//
// If it is earlier by more than two masters' clocks may differ, the voters' clocks have been
// set back. The learned time then goes back by the same amount and no further, because the
// map may have been delayed.
func (l Lease) followMap(issued time.Time, allowance time.Duration, c Clocks) Lease {
	back := l.last.Sub(issued)
	if back > 2*allowance {
		l.origin = issued.Add(l.origin.Sub(l.last))
	}
	if back > 2*MaxSkew {
		l.last = time.Time{}
	}
	return l.Heard(issued, c)
}

// lowerOrigin returns the lease after the voters have proved that this machine booted no later
// than origin. It never makes the newest verified time seem to have arrived before it was signed.
func (l Lease) lowerOrigin(origin time.Time) Lease {
	l.origin = times.PickEarlier(l.origin, times.PickLater(origin.Round(0), l.last.Add(-l.arrived)))
	return l
}

// Origin returns when this machine booted, by the learned time. It is zero if this process has
// verified no time.
func (l Lease) Origin() time.Time {
	if !l.heard {
		return time.Time{}
	}
	return l.origin
}

// SinceHeard returns how long ago the newest verified time arrived, by the boot clock. ok is
// false if it did not arrive in this process.
func (l Lease) SinceHeard(c Clocks) (since time.Duration, ok bool) {
	if !l.heard {
		return 0, false
	}
	return c.Boot - l.arrived, true
}

// now returns the latest time that it can be, as far as the node knows.
func (l Lease) now(c Clocks) time.Time {
	wall := c.Wall.Round(0)
	if learned := l.origin.Add(c.Boot); l.heard && learned.After(wall) {
		return learned
	}
	return wall
}

// Last returns the newest verified time, which the caller should persist.
func (l Lease) Last() time.Time { return l.last }

// Until returns when the lease ends if no newer time arrives.
func (l Lease) Until(d time.Duration) time.Time { return l.last.Add(d) }

// Left returns how much of a lease of length d is left, never less than zero.
func (l Lease) Left(d time.Duration, c Clocks) time.Duration {
	if !l.heard {
		return 0
	}
	return max(0, l.Until(d).Sub(l.now(c)))
}

// Fresh reports whether the lease has not ended.
func (l Lease) Fresh(d time.Duration, c Clocks) bool { return l.Left(d, c) > 0 }

// Age returns how old the newest verified time is.
func (l Lease) Age(c Clocks) time.Duration { return max(0, l.now(c).Sub(l.last)) }

// Skew returns how far the wall clock is ahead of the signers' time, judged by the newest
// verified time alone, so that it shows drift. It is negative if the clock is behind, and
// zero if no time was verified.
func (l Lease) Skew(c Clocks) time.Duration {
	since, ok := l.SinceHeard(c)
	if !ok {
		return 0
	}
	return c.Wall.Round(0).Sub(l.last.Add(since))
}

// TrustExpired reports whether the node must not accept a change of authority: the newest
// verified time is older than the trust period, and by the node's own clocks the map has not
// been fresh within that period. It is also true if the node never verified a time.
func (l Lease) TrustExpired(c Clocks) bool {
	isOld := l.last.IsZero() || l.now(c).Sub(l.last) > TrustPeriod
	return isOld && l.confirmed.measureAge(c) > TrustPeriod
}
