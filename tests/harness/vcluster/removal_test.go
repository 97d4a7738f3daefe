package vcluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
)

// wantJobEnd checks the entries that a job has recorded, and whether its command exits with 3.
func (c *Cluster) wantJobEnd(when string, j *state.Job, pending bool, want ...string) {
	c.t.Helper()
	got := summarizeEntries(j.ListRemaining())
	incomplete := len(j.Unreachable) > 0 || strings.Contains(string(j.OpResult[0]), `"incomplete"`)
	if j.Status != state.JobSuccess || incomplete != pending || !slices.Equal(got, want) {
		c.t.Errorf("%s: job is %s (%s) with %s, unreachable %v, remaining %q, want %q", when, j.Status, j.Error, j.OpResult[0], j.Unreachable, got, want)
	}
}

// removeBesideOffline repeats a removal while the last node is offline, and when it is back.
func (p *crowd) removeBesideOffline(listed ...string) {
	away := p.Nodes[len(p.Nodes)-1]
	p.Partition(away)
	p.Must(Offline(away, true))
	want := append(slices.Clone(listed), "bob ssh-key "+away.Short()+" offline waiting")
	p.wantJobEnd("first", p.Job(p.submit(remove("bob"))), true, want...)
	p.changeMaster()
	p.wantJobEnd("new master", p.Job(p.submit(remove("bob"))), true, want...)
	p.Master().Restart()
	p.Pass(5 * time.Second)
	p.wantJobEnd("restarted", p.Job(p.submit(remove("bob"))), true, want...)
	p.Heal()
	p.Must(Offline(away, false))
	p.Settle()
	p.wantJobEnd("back", p.Job(p.submit(remove("bob"))), false, listed...)
}

// TestG4RemovalAwaitsOfflineNode: a removal is incomplete until an offline node has followed it,
// whoever is the master.
func TestG4RemovalAwaitsOfflineNode(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 3}, func(_ *testing.T, c *Cluster) { newCrowd(c, "alice", "bob").removeBesideOffline() })
}

// TestG4RoleChangesNameWhatRemains: a demotion names the offline node, and the removal of a node
// the keys that its machine accepts. Neither is incomplete, nor is a person's removal for that.
func TestG4RoleChangesNameWhatRemains(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 6, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		p, demoted, away := newCrowd(c, "alice", "bob"), c.other(), c.Node(6)
		c.Partition(away)
		c.wantJobEnd("offline", c.Must(Offline(away, true)), false)
		j := c.Must(Candidate(demoted, false))
		got := slices.Sorted(slices.Values(summarizeEntries(j.ListRemaining())))
		if want := demoted.Short() + " ssh-key node6 offline waiting"; !slices.Contains(got, want) || len(j.Unreachable) > 0 || strings.Contains(string(j.OpResult[0]), "incomplete") {
			t.Errorf("demotion: %q, %s", got, j.OpResult[0])
		}
		removed := c.Must(Remove(away)).ListRemaining()
		i := slices.Index(summarizeEntries(removed), "node6 ssh-key node6 removed-machine listed")
		if i < 0 || removed[i].Until == nil || !strings.Contains(removed[i].Detail, "alice, bob") {
			t.Errorf("removal of the node: %v", removed)
		}
		c.wantJobEnd("removal of bob", p.Job(p.submit(remove("bob"))), false, "bob ssh-key node6 removed-machine listed")
		away.PowerOff()
		c.Heal()
	})
}
