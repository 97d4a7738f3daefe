package candmap

import (
	"time"

	"rolekey/cluster"
)

// Clocks is one reading of both clocks of a machine. The boot clock also counts while the
// machine sleeps, and nobody can set it. The wall clock may jump.
type Clocks struct {
	Wall time.Time     // CLOCK_REALTIME
	Boot time.Duration // CLOCK_BOOTTIME
}

// Lease tracks how long a map remains trusted, counted from the timestamp of the newest verified map or
// beacon. It is an immutable value. The zero Lease is expired.
//
// As the current time, a Lease uses the later of the wall clock and the learned time, which is the boot
// clock plus an offset learned from the signed timestamps. So neither setting the wall clock back nor
// delaying messages makes a lease longer.
type Lease struct {
	// last is the timestamp of the newest verified map or beacon. After a restart, it is initialized
	// from the saved value.
	last time.Time

	// heard is true once this process has accepted the timestamp of a map or beacon.
	heard bool

	// arrived is the boot-clock time at which the newest verified map or beacon was received. It is
	// valid only if the field heard is true.
	arrived time.Duration

	// origin is when this machine booted according to the signers' clocks. It is valid only if the
	// field heard is true.
	origin time.Time

	confirmed confirmation
}

// Restored returns the lease with which a process starts. The parameter last is the saved value of
// Lease.Last. The lease is expired until it is renewed, and ignores timestamps older than the saved
// one.
func Restored(last time.Time) Lease { return Lease{last: last.Round(0)} }

// Heard returns the lease renewed by t, the timestamp of a verified map or beacon. A timestamp that is
// older than the newest one is treated as a replay and changes nothing.
//
// A timestamp ahead of the wall clock is accepted, because a majority of the voters signed it, and a
// node with a slow clock must still be able to renew its lease. Skew reports the difference.
func (l Lease) Heard(t time.Time, c Clocks) Lease {
	t = t.Round(0)
	if t.Before(l.last) {
		return l
	}

	// Estimate the time of boot from t. A delayed message makes the estimate too early, and no message
	// arrives before it was sent, so keep the latest estimate.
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

// followMap returns the lease after a newer map has come into force. The argument issued is that map's
// timestamp. The timestamp is not a replay even if it is earlier than l.last, because a voter that has
// signed a map never confirms an older map afterwards.
//
// The clocks of two masters may differ by up to 2*allowance. If the timestamp is earlier than l.last by
// more than that, the voters' clocks have been set back. The node's estimate of the voters' time then
// moves back by the difference between the two timestamps. The estimate moves no further, because the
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

// lowerOrigin returns a copy of l in which the estimated time of boot is moved back to the given time.
// The voters must have proved that this machine had booted by then. The correction is limited, so that
// the newest map or beacon never appears to have arrived before it was signed.
func (l Lease) lowerOrigin(origin time.Time) Lease {
	l.origin = cluster.PickEarlier(l.origin, cluster.PickLater(origin.Round(0), l.last.Add(-l.arrived)))
	return l
}

// Origin returns when this machine booted according to the voters' clocks, as estimated from signed
// timestamps. It returns the zero time if this process has not accepted such a timestamp yet.
func (l Lease) Origin() time.Time {
	if !l.heard {
		return time.Time{}
	}
	return l.origin
}

// SinceHeard returns how long ago the newest verified map or beacon arrived, measured by the boot
// clock. ok is false if none has arrived since this process started.
func (l Lease) SinceHeard(c Clocks) (since time.Duration, ok bool) {
	if !l.heard {
		return 0, false
	}
	return c.Boot - l.arrived, true
}

// now returns the current time for lease calculations: the wall clock, or the node's estimate of the
// voters' time if that is later.
func (l Lease) now(c Clocks) time.Time {
	wall := c.Wall.Round(0)
	if learned := l.origin.Add(c.Boot); l.heard && learned.After(wall) {
		return learned
	}
	return wall
}

// Last returns the timestamp of the newest verified map or beacon. The caller should persist it.
func (l Lease) Last() time.Time { return l.last }

// Until returns when a lease of length d expires unless a newer map or beacon arrives.
func (l Lease) Until(d time.Duration) time.Time { return l.last.Add(d) }

// Left returns how much of a lease of length d is left, never less than zero.
func (l Lease) Left(d time.Duration, c Clocks) time.Duration {
	if !l.heard {
		return 0
	}
	return max(0, l.Until(d).Sub(l.now(c)))
}

// Fresh reports whether a lease of length d is still valid at the time c.
func (l Lease) Fresh(d time.Duration, c Clocks) bool { return l.Left(d, c) > 0 }

// Age returns how much time has passed since the timestamp of the newest verified map or beacon.
func (l Lease) Age(c Clocks) time.Duration { return max(0, l.now(c).Sub(l.last)) }

// Skew returns how far the wall clock is ahead of the signers' clocks. It uses only the newest verified
// timestamp, so that the result reflects clock drift. It is negative if the wall clock is behind, and
// zero if this process has not accepted a timestamp yet.
func (l Lease) Skew(c Clocks) time.Duration {
	since, ok := l.SinceHeard(c)
	if !ok {
		return 0
	}
	return c.Wall.Round(0).Sub(l.last.Add(since))
}

// TrustExpired reports whether the node has been out of contact for so long that it must not accept a
// change of the signing authority. That is the case if the newest verified timestamp is older than
// TrustPeriod and, by the node's own clocks, the lease was last renewed more than TrustPeriod ago. It
// is also true if the node has never verified a timestamp.
func (l Lease) TrustExpired(c Clocks) bool {
	isOld := l.last.IsZero() || l.now(c).Sub(l.last) > TrustPeriod
	return isOld && l.confirmed.measureAge(c) > TrustPeriod
}
