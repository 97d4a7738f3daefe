package vcluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// vouch makes some nodes accept the map in force, as local root does with gnt-cluster command
// noded trust.
func (c *Cluster) vouch(nodes ...*Node) {
	c.t.Helper()
	for _, n := range nodes {
		c.Await(Limit, func() error {
			v, err := n.View()
			if err != nil {
				return err
			}
			return n.local.Do(c.t.Context(), "POST", rpc.LocalTrust, rpc.TrustRequest{Hash: v.Map.Hash()}, nil)
		})
	}
}

// TestG3OverruledDecisionsAreTold: during a partition one side removed a node, and the other
// side was recovered without this change. Nodes that knew the change do not become candidates
// again by themselves, and every job reports the change.
func TestG3OverruledDecisionsAreTold(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 5, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		left, gone := c.other(), c.Node(5)
		c.Partition(left)
		c.Await(Limit, func() error {
			if m, err := c.one(); err != nil || m == left {
				return errors.Join(errNoMaster, err)
			}
			return nil
		})
		j := c.Do(Remove(gone))
		t.Logf("removal: %s %s", j.Status, j.Error)
		c.goOn(left, id)
		c.Await(Limit, left.ready)
		c.Heal()
		c.Await(Limit, func() error {
			for _, n := range c.Nodes {
				if v, err := n.View(); err != nil || epoch(v.Map) != 2 {
					return fmt.Errorf("%s is in the old epoch: %w", n.Short(), err)
				}
			}
			return nil
		})
		c.Pass(3 * time.Minute)
		st, err := c.State()
		c.must(err)
		if st.Node(gone.ID) == nil || len(st.Candidates()) != 1 || len(st.Again()) != 2 {
			t.Errorf("%d candidates, %d were so before the recovery", len(st.Candidates()), len(st.Again()))
		}
		told := fmt.Sprint(c.Must(Offline(c.Node(4), true)).Log)
		for _, want := range []string{"before the recovery", "did not list " + string(gone.Name)} {
			if !strings.Contains(told, want) {
				t.Errorf("the job does not say %q:\n%s", want, told)
			}
		}
		c.Must(Offline(c.Node(4), false))
		c.Must(Remove(gone)) // the administrator repeats the decision
		for _, n := range c.Nodes {
			if n != gone && n != left {
				n.Restart() // the node still knows the overruled change
			}
		}
		c.Pass(time.Minute)
		st, err = c.State()
		c.must(err)
		for _, n := range st.Candidates() {
			if n.UUID != left.ID && n.UUID != c.Node(4).ID { // this node was set online, so the pool had room for it
				t.Errorf("%s is a candidate again after a restart", n.Name)
			}
		}
		var rest []*Node
		for _, n := range c.Nodes {
			if n != gone {
				rest = append(rest, n)
			}
		}
		c.vouch(rest...)
		c.allAgain(4)
	})
}
