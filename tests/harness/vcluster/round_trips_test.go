package vcluster

import (
	"slices"
	"testing"
	"time"

	"rolekey/tests/harness/suite"
)

// TestRemovalRoundTrips counts the round trips from the request until the last node refuses. In virtual
// time nothing else takes any.
//
// A removal needs 3.5. Raft sends one message at a time to each follower, and an idle leader sends one at
// random intervals. If one is under way to both followers, the request first waits for the earlier answer,
// which takes less than one more round trip.
func TestRemovalRoundTrips(t *testing.T) {
	suite.Require(t, suite.Slow)
	const roundTrip = 200 * time.Millisecond
	Run(t, 5, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		leavers := []string{"bob", "carol", "dana", "erik", "fay"}
		p := newCrowd(c, append(leavers, "alice")...)
		c.Net.SetLatency(roundTrip / 2)
		var trips []float64
		for _, name := range leavers {
			c.Pass(3137 * time.Millisecond) // at another moment between raft's heartbeats
			began, job := c.Now(), p.submit(remove(name))
			for slices.ContainsFunc(c.Nodes, func(n *Node) bool { return p.accepts(n, name) }) && c.Now()-began < Limit {
				c.Pass(roundTrip / 20)
			}
			trips = append(trips, float64(c.Now()-began)/float64(roundTrip))
			p.Job(job)
		}
		if t.Logf("round trips: %.2f", trips); slices.Min(trips) > 3.5 || slices.Max(trips) > 4.5 {
			t.Error("want 3.5, and at most 4.5 after a wait for raft's idle message")
		}
	})
}
