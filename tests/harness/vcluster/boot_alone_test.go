package vcluster

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"rolekey/tests/harness/suite"
)

// TestG4BootAloneRenewsNoLease: a candidate that boots while all others are off has only its stored map,
// and stays stale. The cluster starts by itself when the others follow.
func TestG4BootAloneRenewsNoLease(t *testing.T) {
	suite.Require(t, suite.Slow)
	const lease = time.Minute
	Run(t, 4, Options{Lease: lease}, func(t *testing.T, c *Cluster) {
		master := c.Master()
		c.Must(Candidate(c.Node(4), true))
		c.crashNodes(c.Nodes...)

		master.Start()
		for range 20 {
			if c.Pass(time.Second); master.fresh() == nil {
				t.Fatal("the stored map has renewed the lease")
			}
		}

		for _, n := range c.Nodes {
			if !n.Up() {
				n.Start()
			}
		}
		for _, n := range c.Nodes {
			c.Await(lease/4, n.fresh)
		}
	})
}

// TestOnlyCandidateStartsByItself: with nobody to ask, the only candidate is fresh soon after a restart of
// noded, and after one of all machines.
func TestOnlyCandidateStartsByItself(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, Options{Lease: 2 * time.Minute}, func(t *testing.T, c *Cluster) {
		master := c.Node(1)
		c.Must(Candidate(c.Node(2), false))

		master.StopNoded()()
		c.Await(3*time.Second, master.fresh)

		c.crashNodes(c.Nodes...)
		for _, n := range c.Nodes {
			n.Start()
		}
		for _, n := range c.Nodes {
			c.Await(10*time.Second, n.fresh)
		}
	})
}

// TestG4RevokedKeyStaysOutAtRestart: nodes enforce a removal that their disks do not keep, and restart
// within the lease while they are cut off.
func TestG4RevokedKeyStaysOutAtRestart(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, c := range map[string]struct {
		nodes     []int
		onlyNoded bool // masterd keeps running, but has missed the removal
	}{
		"a regular node":                 {nodes: []int{4}},
		"a candidate":                    {nodes: []int{3}},
		"a candidate and a regular node": {nodes: []int{3, 4}},
		"noded beside a late masterd":    {nodes: []int{4}, onlyNoded: true},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, 4, Options{Lease: 2 * time.Minute}, func(t *testing.T, cluster *Cluster) {
				p := newCrowd(cluster, "alice", "bob")
				var nodes []*Node
				var restores []func()
				for _, i := range c.nodes {
					nodes = append(nodes, p.Node(i))
					restores = append(restores, p.Node(i).saveMapFiles())
				}

				p.change(remove("bob"))
				p.Partition(nodes...)
				for i, n := range nodes {
					if c.onlyNoded {
						start := n.StopNoded()
						restores[i]()
						start()
						continue
					}
					n.Crash()
					restores[i]()
				}
				for _, n := range nodes {
					if !n.Up() {
						n.Start()
					}
				}

				for range 30 {
					p.Pass(time.Second)
					p.letIn(nodes, "alice")
				}

				p.Heal()
				p.Settle()
				p.letIn(p.Nodes, "alice")
			})
		})
	}
}

// saveMapFiles copies the node's stored maps. The returned function puts the copy back, as if the disk
// had stored nothing since. noded must be stopped for that.
func (n *Node) saveMapFiles() (restore func()) {
	n.c.t.Helper()
	n.c.awaitIdle()
	saved := filepath.Join(n.c.dir, "maps-of-"+n.Short())
	n.c.must(copyTree(n.at.MapDir(), saved))

	return func() {
		n.c.must(os.RemoveAll(n.at.MapDir()))
		n.c.must(copyTree(saved, n.at.MapDir()))
	}
}
