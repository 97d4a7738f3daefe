package vcluster

import (
	"testing"

	"rolekey/tests/harness/suite"
)

// TestG3OldMasterReturns puts back the disk of a master that was the only voter, and has lost its role. By
// this copy it still leads. It learns from the other nodes that it does not.
func TestG3OldMasterReturns(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
		next := c.Node(5)
		c.Must(Candidate(next, true))
		c.Settle()
		old := c.Master()
		backup := old.Backup("backup")
		_, err := old.failover(string(next.Name))
		c.must(err)
		c.Settle()
		c.Pass(3 * c.opts.Lease)
		old.Crash()
		old.PutBack(backup)
		old.Start()
		for range 20 {
			c.Pass(c.opts.Lease / 6)
			if old.ready() == nil {
				t.Fatal("the copy leads")
			}
		}
		c.must(next.ready())
		old.Crash()
		c.readd(old)
	})
}
