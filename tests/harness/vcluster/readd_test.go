package vcluster

import (
	"testing"

	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
)

// TestG7NoVoteOutlivesItsRole: once a command has reported that a voter lost its role, the cluster
// needs only the voters that the map lists. So another one may be lost in the same moment.
func TestG7NoVoteOutlivesItsRole(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, change := range map[string]func(*Node) Change{
		"readd":  func(n *Node) Change { return Change{ID: opcode.NodeReadd, Node: string(n.Name)} },
		"demote": func(n *Node) Change { return Candidate(n, false) },
		"remove": Remove,
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, 3, Options{}, func(_ *testing.T, c *Cluster) {
				master, two := c.Master(), c.others(2)
				id, err := c.SubmitTo(master, change(two[0]))
				c.must(err)
				c.endOf(master, id)
				two[1].PowerOff()
				c.Must(Offline(two[1], true))
			})
		})
	}
}

// endOf waits for the end of a job on its master, and returns in the same moment.
func (c *Cluster) endOf(master *Node, id int64) *state.Job {
	c.t.Helper()
	for {
		changed := master.Masterd().Watch()
		st, err := master.Masterd().State()
		c.must(err)
		if j := st.Jobs[id]; j != nil && j.Status.Ended() {
			return j
		}
		<-changed
	}
}
