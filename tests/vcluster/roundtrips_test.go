package vcluster

import (
	"slices"
	"testing"
	"time"
)

// TestRemovalRoundTrips counts the round trips from the request until the last node refuses. In virtual
// time nothing else takes any.
func TestRemovalRoundTrips(t *testing.T) {
	const roundTrip = 200 * time.Millisecond
	Run(t, 5, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		leavers := []string{"bob", "carol", "dana", "erik", "fay"}
		p := newCrowd(c, append(leavers, "alice")...)
		c.Net.SetLatency(roundTrip / 2)
		for _, name := range leavers {
			c.Pass(3137 * time.Millisecond) // at another moment between raft's heartbeats
			began, job := c.Now(), p.submit(remove(name))
			for slices.ContainsFunc(c.Nodes, func(n *Node) bool { return p.accepts(n, name) }) && c.Now()-began < Limit {
				c.Pass(roundTrip / 20)
			}
			trips := float64(c.Now()-began) / float64(roundTrip)
			if t.Logf("%.2f round trips", trips); trips > 4 {
				t.Errorf("%s is refused after %.2f round trips, want at most 4", name, trips)
			}
			p.Job(job)
		}
	})
}
