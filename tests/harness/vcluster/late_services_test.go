package vcluster

import (
	"testing"
	"time"

	"rolekey/masterd/opcode"
	"rolekey/tests/harness/suite"
)

// TestSilentNodeHasTheEndsOfItsLeases: the node has confirmed the newest map, so a job that makes no
// map misses it only when it asks for the services.
func TestSilentNodeHasTheEndsOfItsLeases(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
		c.offer()
		c.Settle()
		silent := c.Node(3)
		c.Partition(silent)

		for _, change := range []Change{
			Candidate(c.Node(2), false),
			{ID: opcode.ClusterRenewCrypto, NewCerts: true, Node: string(silent.Name)},
		} {
			j := c.Do(change)
			if len(j.Unreachable) != 1 {
				t.Fatalf("%s lists %+v, want %s", change.ID, j.Unreachable, silent.Name)
			}

			u := j.Unreachable[0]
			if u.RPCUntil == nil || u.SSHUntil == nil || !u.RPCUntil.After(j.End) || u.SSHUntil.Sub(j.End) < 24*time.Hour {
				t.Errorf("%s at %v: trust ends at %v and %v, want the ends of the map lease and the SSH lease", change.ID, j.End, u.RPCUntil, u.SSHUntil)
			}
		}
		c.Heal()
	})
}
