package clocks

import (
	"time"

	"rolekey/cluster"
)

// Margin relates an expiry, which a node enforces by its own clock, to the master's clock. The zero
// value stands for equal clocks.
type Margin struct {
	Allowance time.Duration
	Lag       time.Duration // how far the clock that decides may be behind, beyond the allowance
	Doubt     string        // why no end can be promised; empty: it can
}

// StateEnd returns the time to tell people for an expiry. It is zero if the expiry is, or is in doubt.
func (m Margin) StateEnd(expiry time.Time) time.Time {
	if expiry.IsZero() || m.Doubt != "" {
		return time.Time{}
	}
	return expiry.Add(m.Allowance)
}

// HasPassed reports whether an expiry, of which zero means never, is over by all clocks that matter.
func (m Margin) HasPassed(expiry, now time.Time) bool {
	return !expiry.IsZero() && !now.Before(expiry.Add(m.Allowance).Add(m.Lag))
}

// Margins has the margins of a cluster. A node that lies about its clock can delay an end, but
// cannot bring one forward.
type Margins struct {
	// Common applies to every machine whose clock is not known to be behind.
	Common Margin
	// Lead is how far most clocks are ahead of the master's, if that exceeds the allowance.
	Lead time.Duration

	behind map[cluster.NodeID]Margin
}

// MakeMargins judges the master's clock by recent readings of the other nodes. Unless most clocks
// agree with it, every end is in doubt, because ends are computed from its date.
func MakeMargins(others []Reading, allowance time.Duration) Margins {
	m := Margins{Common: Margin{Allowance: allowance}, behind: map[cluster.NodeID]Margin{}}
	var own Reading
	all := append([]Reading{own}, others...)
	if own.CountAgreeing(all, allowance) > len(all)/2 {
		return m
	}
	if c := Compare(all, allowance); c.IsWrong(own.Node) {
		m.Lead = max(c.Common.Offset, 0)
		m.Common.Lag = max(-c.Common.Offset, 0)
		m.Common.Doubt = "the master's clock is " + FormatOffset(-c.Common.Offset) + " most others"
	} else {
		m.Common.Lag = -c.Readings[0].Offset
		m.Common.Doubt = "the clocks differ, and no majority agrees with the master's"
	}
	return m
}

// AddReading notes the last reading of a node's clock, however old it is.
func (m Margins) AddReading(node cluster.NodeID, r Reading) {
	if r.Offset > 0 || !r.DiffersFrom(Reading{}, m.Common.Allowance) {
		return
	}
	own := m.Common
	own.Lag = max(own.Lag, r.Error-r.Offset)
	if own.Doubt == "" {
		own.Doubt = "the node's clock was " + FormatOffset(r.Offset) + " the master's at its last answer"
	}
	m.behind[node] = own
}

// FindMargin returns the margin of a node.
func (m Margins) FindMargin(node cluster.NodeID) Margin {
	if own, ok := m.behind[node]; ok {
		return own
	}
	return m.Common
}
