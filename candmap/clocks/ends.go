package clocks

import (
	"time"

	"rolekey/cluster"
)

// Margin is the safety margin that the master adds to an expiry time, because a node enforces the
// expiry by its own clock, which may be behind. The zero value assumes that the clocks are equal.
type Margin struct {
	Allowance   time.Duration
	Lag         time.Duration // how far the enforcing clock may be behind, in addition to Allowance
	Uncertainty string        // the reason why no expiry time can be promised; empty if one can
}

// StateEnd returns the expiry time to show to users, which is expiry plus the allowed clock difference.
// It returns the zero time if expiry is zero or m.Uncertainty is set.
func (m Margin) StateEnd(expiry time.Time) time.Time {
	if expiry.IsZero() || m.Uncertainty != "" {
		return time.Time{}
	}
	return expiry.Add(m.Allowance)
}

// HasPassed reports whether the given expiry time has passed, even on a clock that is behind the
// current time by m.Allowance plus m.Lag. A zero expiry never passes.
func (m Margin) HasPassed(expiry, now time.Time) bool {
	return !expiry.IsZero() && !now.Before(expiry.Add(m.Allowance).Add(m.Lag))
}

// Margins holds the expiry margins for the nodes of a cluster. A node that lies about its clock can
// make the master assume a later expiry, but not an earlier one.
type Margins struct {
	// Common applies to every machine whose clock is not known to be behind.
	Common Margin
	// Lead is how far most clocks are ahead of the master's. It is zero unless that exceeds the allowed
	// clock difference.
	Lead time.Duration

	behind map[cluster.NodeID]Margin
}

// MakeMargins computes the safety margins for expiry times from recent readings of the other nodes'
// clocks. Expiry times are based on the master's clock, so they are reliable only if a majority of all
// clocks agree with that clock. Otherwise MakeMargins marks every expiry as uncertain.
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
		m.Common.Uncertainty = "the master's clock is " + FormatOffset(-c.Common.Offset) + " most others"
	} else {
		m.Common.Lag = -c.Readings[0].Offset
		m.Common.Uncertainty = "the clocks differ, and no majority agrees with the master's"
	}
	return m
}

// AddReading gives node a wider margin if r shows that its clock is behind by more than the allowed
// difference. r is the node's latest reading, however old it is.
func (m Margins) AddReading(node cluster.NodeID, r Reading) {
	if r.Offset > 0 || !r.DiffersFrom(Reading{}, m.Common.Allowance) {
		return
	}
	own := m.Common
	own.Lag = max(own.Lag, r.Error-r.Offset)
	if own.Uncertainty == "" {
		own.Uncertainty = "the node's clock was " + FormatOffset(r.Offset) + " the master's at its last answer"
	}
	m.behind[node] = own
}

// FindMargin returns the expiry margin for node, which is m.Common unless its clock is known to be
// behind.
func (m Margins) FindMargin(node cluster.NodeID) Margin {
	if own, ok := m.behind[node]; ok {
		return own
	}
	return m.Common
}
