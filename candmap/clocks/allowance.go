// Package clocks defines how much the clocks in a cluster may differ, and compares their readings. It
// reads no clock itself. candmap/README.rst explains why a wrong clock cannot extend anybody's access.
//
// The allowance is the permitted difference between clocks. The observer is the node that collects the
// readings; all offsets are relative to its clock.
package clocks

import "time"

// Level is the first feature level at which the allowed clock difference depends on the map lease, and
// at which the replicated state keeps count of the cluster's running time.
const Level = 9

// The lower and upper bounds of the allowed clock difference. MinAllowance equals candmap.MaxSkew.
const (
	MinAllowance = 2 * time.Second
	MaxAllowance = 30 * time.Second
)

// FindAllowance returns the allowed clock difference for a cluster with the given feature level and map
// lease: how far a voter's clock may be from a timestamp that it signs. A caller that does not know the
// level passes Level, which gives an upper bound.
func FindAllowance(level int, lease time.Duration) time.Duration {
	if level < Level {
		return MinAllowance
	}
	return min(max(lease/4, MinAllowance), MaxAllowance)
}

// transit is how long a request for a signature may take to reach a voter.
const transit = time.Second

// FindMaxAge returns how far a beacon's timestamp may be behind the clock of a voter that signs it.
// From feature level Level on, the request's transit time is added to the allowed clock difference.
// That is safe, because an older timestamp cannot extend a lease.
func FindMaxAge(level int, lease time.Duration) time.Duration {
	if level < Level {
		return MinAllowance
	}
	return FindAllowance(level, lease) + transit
}
