package vcluster

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// runToEnd runs one operation as root, and returns its job, which may have failed.
func (c *Cluster) runToEnd(id string, request map[string]any) *state.Job {
	c.t.Helper()
	op, err := opcode.New(id, "", request)
	c.must(err)
	job, err := c.Master().Masterd().Submit(c.t.Context(), []json.RawMessage{op.Body}, []string{op.Summary}, "test", rpc.NewRequestID())
	c.must(err)
	return c.Job(job)
}

// wantNoPromotion runs an operation, and checks that its job names dana's line and leaves the node regular.
func (c *Cluster) wantNoPromotion(n *Node, want state.JobStatus, id string, request map[string]any) {
	c.t.Helper()
	j := c.runToEnd(id, request)
	said := fmt.Sprint(j.Error, j.Log)
	if j.Status != want || !strings.Contains(said, "cannot be a master candidate") || !strings.Contains(said, "of person dana may still work") || strings.Contains(said, "Auto-promoting") {
		c.t.Errorf("%s: %s: %s", j.Ops[0], j.Status, said)
	}
	st, err := c.State()
	c.must(err)
	if st.Node(n.ID).Flags.MasterCandidate || len(n.Leftovers()) > 0 {
		c.t.Fatalf("%s has promoted %s", j.Ops[0], n.Short())
	}
}

// TestG4NoPromotionWithScopedAccess: node 4 has dana's key in a line that Rolekey did not write.
func TestG4NoPromotionWithScopedAccess(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, c := range map[string]struct {
		node  int
		leave func(*crowd, *Node)
	}{
		"its mark is cleared": {4, func(*crowd, *Node) {}},
		"dana is removed":     {4, func(p *crowd, _ *Node) { p.change(remove("dana")) }},
		"it was never marked": {6, func(p *crowd, _ *Node) {
			p.change(roles.AdminRequest{Name: "dana", On: &[]string{"all"}})
			p.change(roles.AdminRequest{Name: "dana", On: &[]string{"tag:db"}})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, 6, Options{Pool: 3}, func(_ *testing.T, lab *Cluster) {
				p, n := newDatabaseCrowd(lab), lab.Node(c.node)
				p.appendLine(n, "dana")
				c.leave(p, n)
				p.refusePromotions(n)
			})
		})
	}
}

func (p *crowd) refusePromotions(n *Node) {
	modify := func(flag string, value bool) map[string]any {
		return map[string]any{"node_name": n.Name, flag: value, "force": true}
	}
	resize := func(size int) map[string]any { return map[string]any{"candidate_pool_size": size} }
	if n == p.Node(4) {
		p.mustRun(opcode.ClusterSetParams, resize(5)) // node 6 takes one place
		p.wantNoPromotion(n, state.JobSuccess, opcode.NodeSetParams, modify("master_capable", true))
	}
	p.wantNoPromotion(n, state.JobSuccess, opcode.ClusterSetParams, resize(6))
	p.wantNoPromotion(n, state.JobError, opcode.NodeSetParams, modify("master_candidate", true))
	for _, flag := range []string{"offline", "drained"} {
		p.mustRun(opcode.NodeSetParams, modify(flag, true))
		p.wantNoPromotion(n, state.JobSuccess, opcode.NodeSetParams, modify(flag, false))
	}
	p.wantNoPromotion(n, state.JobSuccess, opcode.NodeAdd, map[string]any{"node_name": n.Name})
	p.changeMaster()
	p.Pass(time.Minute)
	p.wantNoPromotion(n, state.JobError, opcode.NodeSetParams, modify("master_candidate", true))

	st, err := p.State()
	p.must(err)
	p.mustRun(opcode.ClusterAdmin, map[string]any{"name": "dana", "remove": st.Admin("dana") == nil, "unmanaged_too": true})
	p.mustRun(opcode.NodeSetParams, modify("master_candidate", true))
	p.Settle()
}

// TestG4NoPromotionWithoutReport: the node had no entry when it last answered.
func TestG4NoPromotionWithoutReport(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		p, n := newDatabaseCrowd(c), c.Node(4)
		c.wantOpen(c.mustRun(opcode.NodeSetParams, map[string]any{"node_name": n.Name, "master_capable": true, "force": true}))
		n.PowerOff()
		promotion := map[string]any{"node_name": n.Name, "master_candidate": true}
		if j := c.runToEnd(opcode.NodeSetParams, promotion); !strings.Contains(j.Error, "has not reported its key files") {
			t.Errorf("%s: %s", j.Status, j.Error)
		}
		p.appendLine(n, "dana")
		c.Heal()
		n.Start()
		c.Settle()
		c.wantNoPromotion(n, state.JobError, opcode.NodeSetParams, promotion)
	})
}
