package vcluster

import (
	"testing"
	"time"

	"rolekey/internal/testing/suite"
)

// TestG4BootAloneExtendsNoLease: a candidate that boots while all others are off hears its last map
// from its own masterd. That map is fresh for the rest of its lease, as if the node had only been cut off.
func TestG4BootAloneExtendsNoLease(t *testing.T) {
	suite.Require(t, suite.Slow)
	const lease = time.Minute
	Run(t, 4, Options{Lease: lease}, func(t *testing.T, c *Cluster) {
		master := c.Master()
		c.Must(Candidate(c.Node(4), true))
		for _, n := range c.Nodes {
			n.Crash()
		}
		c.Pass(lease / 2)
		master.Start()
		c.Await(lease/4, master.fresh)
		if c.Pass(lease / 2); master.fresh() == nil {
			t.Error("the map is fresh for longer than a lease after the node last heard the cluster")
		}
		for _, n := range c.Nodes {
			if !n.Up() {
				n.Start()
			}
		}
	})
}
