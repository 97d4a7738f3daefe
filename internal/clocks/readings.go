package clocks

import (
	"time"

	"rolekey/cluster"
)

// maxOffset limits an offset, so that sums of offsets do not overflow whatever time a node reports.
const maxOffset = 100 * 365 * 24 * time.Hour

// Reading compares the wall clock of a node with that of the observer. The observer's own reading
// has only a name.
type Reading struct {
	Node   cluster.Name
	Offset time.Duration // how far the node's clock is ahead; negative if it is behind
	Error  time.Duration // the true offset is at most this far from Offset
}

// MakeReading evaluates an answer that contains the node's time. It arrived when the observer's
// clock showed arrived, and the call had taken took. The node read its clock at an unknown moment
// of the call.
func MakeReading(node cluster.Name, reported, arrived time.Time, took time.Duration) Reading {
	offset := reported.Round(0).Sub(arrived.Round(0).Add(-took / 2))
	return Reading{Node: node, Offset: min(max(offset, -maxOffset), maxOffset), Error: took / 2}
}

// DiffersFrom reports whether two clocks are certainly more than limit apart.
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

// ExplainsStaleMap reports whether a clock is so far ahead of the observer's that the observer's
// beacons expire too early there. Either clock may be the wrong one.
func (r Reading) ExplainsStaleMap(level int, lease time.Duration) bool {
	return r.Offset-r.Error > max(lease/2, 2*FindAllowance(level, lease))
}
