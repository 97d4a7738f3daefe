// Package clocks says by how much the clocks of a cluster may differ, and compares their readings.
// It reads no clock itself. candmap/README.rst explains why a wrong clock gains nobody time.
package clocks

import "time"

// Level is the feature level from which the allowance depends on the lease, and from which the
// replicated state counts running time.
const Level = 9

// The bounds of the allowance. MinAllowance equals candmap.MaxSkew.
const (
	MinAllowance = 2 * time.Second
	MaxAllowance = 30 * time.Second
)

// FindAllowance returns how far a voter's clock may be from a time that it signs, in a cluster with
// this feature level and map lease. A caller that does not know the level passes Level, which
// gives an upper bound.
func FindAllowance(level int, lease time.Duration) time.Duration {
	if level < Level {
		return MinAllowance
	}
	return min(max(lease/4, MinAllowance), MaxAllowance)
}

// transit is how long a request for a signature may take to reach a voter.
const transit = time.Second

// FindMaxAge returns how far a beacon's time may be behind the clock of a voter that signs it. From
// Level on, the request's way does not count against the allowance: an old time lengthens no lease.
func FindMaxAge(level int, lease time.Duration) time.Duration {
	if level < Level {
		return MinAllowance
	}
	return FindAllowance(level, lease) + transit
}
