package clocks

import (
	"time"

	"rolekey/cluster"
)

// maxOffset limits an offset, so that sums of offsets do not overflow whatever time a node reports.
const maxOffset = 100 * 365 * 24 * time.Hour

// Reading is the measured offset of a node's wall clock from the local clock. The reading for the local
// clock itself has only Node set.
type Reading struct {
	Node   cluster.Name
	Offset time.Duration // how far the node's clock is ahead; negative if it is behind
	Error  time.Duration // the true offset is at most this far from Offset
}

// MakeReading computes a clock reading from a call to a node. It takes the time that the node reported,
// the local time at which the answer arrived, and the duration of the call. The node read its clock at
// an unknown moment during the call, so the measurement error is half of that duration.
func MakeReading(node cluster.Name, reported, arrived time.Time, took time.Duration) Reading {
	offset := reported.Round(0).Sub(arrived.Round(0).Add(-took / 2))
	return Reading{Node: node, Offset: min(max(offset, -maxOffset), maxOffset), Error: took / 2}
}

// DiffersFrom reports whether two clocks are more than limit apart, even allowing for the measurement
// error of both readings.
func (r Reading) DiffersFrom(other Reading, limit time.Duration) bool {
	return (r.Offset-other.Offset).Abs()-r.Error-other.Error > limit
}

// CountAgreeing returns how many of the readings do not differ from r by more than limit.
func (r Reading) CountAgreeing(readings []Reading, limit time.Duration) int {
	n := 0
	for _, other := range readings {
		if !r.DiffersFrom(other, limit) {
			n++
		}
	}
	return n
}

// ExplainsStaleMap reports whether the node's clock is so far ahead of the local clock that beacons
// issued here expire too early on that node, making its map stale. Either clock may be the wrong one.
func (r Reading) ExplainsStaleMap(level int, lease time.Duration) bool {
	return r.Offset-r.Error > max(lease/2, 2*FindAllowance(level, lease))
}
