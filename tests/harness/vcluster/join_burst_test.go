package vcluster

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"rolekey/internal/task"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// TestJoinsAtOnce: a node gets fewer maps than nodes join, and in the end knows all of them. A removal
// in the middle reaches every node.
func TestJoinsAtOnce(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		p, tokens := newCrowd(c, "alice", "bob"), map[*Node]string{}
		for range 10 {
			n := c.Machine()
			token, err := c.Token(n.Name)
			c.must(err)
			tokens[n] = token
		}
		countMaps := func() int {
			text, err := os.ReadFile(c.Node(4).Paths().In("/var/log/rolekey/noded-audit.log"))
			c.must(err)
			return strings.Count(string(text), `"map_accepted"`)
		}
		before, removal := countMaps(), p.submit(remove("bob"))
		// The first delivery lasts until all are admitted. Otherwise the order of the commits decides
		// how many maps are overtaken.
		c.Net.Block(c.Master().Addr, c.Node(3).Addr)
		time.AfterFunc(200*time.Millisecond, c.Net.Heal)
		c.must(errors.Join(task.Map(c.Nodes[4:], task.Unlimited, func(n *Node) error {
			var reply rpc.JoinReply
			err := n.local.Do(t.Context(), "POST", rpc.LocalJoin+"?await=1", rpc.JoinRequest{Token: tokens[n]}, &reply)
			if n.ID = reply.Node; reply.Unreached.IsValid() {
				t.Errorf("the master has not reached %s", n.Name)
			}
			return err
		})...))
		p.Job(removal)
		c.Settle()
		if got := countMaps() - before; got == 0 || got > 6 {
			t.Errorf("node4 has got %d of 11 maps", got)
		}
		p.letIn(c.Nodes, "alice")
		c.Await(Limit, func() error {
			hosts, err := c.Node(4).KnownHosts()
			for _, n := range c.Nodes {
				if !strings.Contains(hosts, string(n.Name)) {
					return errors.Join(err, errors.New("known_hosts lacks "+string(n.Name)))
				}
			}
			return nil
		})
	})
}
