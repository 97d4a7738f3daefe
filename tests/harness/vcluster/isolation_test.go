package vcluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

const (
	isolateBody = `{"master_capable":false,"auto_promote":true}`
	unmarkBody  = `{"master_capable":true,"force":true}`
)

// scopeDanaOn gives dana the scope tag:db, and these nodes the tag.
func (c *Cluster) scopeDanaOn(nodes ...*Node) {
	c.t.Helper()
	dana := state.Admin{Name: "dana", SSH: []cluster.SSHKey{statetest.SSHKey(1, "dana")}, Scope: &state.Scope{Tags: []string{"db"}}}
	c.decide(state.KindAdmin, state.AdminChange{Name: "dana", Set: &dana})
	for _, n := range nodes {
		c.decide(state.KindNodeChange, state.NodeChange{Node: n.ID, AddTags: []string{"db"}})
	}
}

// runNodeJob runs a job about a node as root on the master, and checks that it shows these texts.
func (c *Cluster) runNodeJob(n *Node, verb, path, body string, want ...string) {
	c.t.Helper()
	job := c.Master().runJob(verb, "/2/nodes/"+string(n.Name)+path, body)
	for _, text := range want {
		if !strings.Contains(job, text) {
			c.t.Errorf("the job lacks %q: %s", text, job)
		}
	}
}

// checkIsolation compares the isolation of a node. If it is complete, dana must be root there, and
// the node must have nothing of a candidate.
func (n *Node) checkIsolation(want state.Isolation) error {
	st, err := n.c.State()
	if err != nil {
		return err
	}
	got, open := st.Node(n.ID).Isolation, len(st.HeadMap().ListPeopleOn(n.ID)) > 0
	if got != want || open != (want == state.IsolationComplete) || open && len(n.Leftovers()) > 0 {
		return fmt.Errorf("%s: isolation %q, want %q; open: %t; files %q", n.Short(), got, want, open, n.Leftovers())
	}
	return nil
}

func (n *Node) awaitIsolation(want state.Isolation) {
	n.c.t.Helper()
	n.c.Await(Limit, func() error { return n.checkIsolation(want) })
}

// TestOneJobDemotesAndIsolates, also if the node's masterd cannot help.
func TestOneJobDemotesAndIsolates(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, disturb := range map[string]func(*Cluster, *Node){
		"running": func(*Cluster, *Node) {},
		"stopped": func(_ *Cluster, n *Node) { n.StopMasterd() },
		"locked": func(c *Cluster, n *Node) {
			c.Hire("alice")
			c.Lock(true)
			c.Await(Limit, c.following)
			n.Reboot()
			c.Await(Limit, n.locked)
		},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, 3, Options{}, func(_ *testing.T, c *Cluster) {
				n := c.other()
				c.scopeDanaOn(n)
				disturb(c, n)
				c.runNodeJob(n, http.MethodPost, "/modify?dry-run=1", isolateBody, "tag:db would give administrator 'dana' root")
				c.must(n.checkIsolation(""))
				c.runNodeJob(n, http.MethodPost, "/modify", isolateBody, "tag:db gives administrator 'dana' root")
				c.must(n.checkIsolation(state.IsolationComplete))
			})
		})
	}
}

// TestNextMasterIsolatesANodeThatWasDead, although it is offline.
func TestNextMasterIsolatesANodeThatWasDead(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 4}, func(_ *testing.T, c *Cluster) {
		n := c.standby()
		c.scopeDanaOn(n)
		n.PowerOff()
		c.runNodeJob(n, http.MethodPost, "/modify", isolateBody, "cannot be in a scope yet", "no access")
		c.Must(Offline(n, true))
		c.Master().Crash()
		c.Pass(time.Minute)
		c.must(n.checkIsolation(state.IsolationConfirmed))
		c.Heal()
		n.Start()
		n.awaitIsolation(state.IsolationComplete)
	})
}

// TestG7MasterDiesInIsolationStep, while it asks the node, and when it has recorded the answer. The
// flag is set already, so the job has no map to distribute before that step.
func TestG7MasterDiesInIsolationStep(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		c.scopeDanaOn(c.Nodes[3:]...)
		for i, moment := range []state.Isolation{state.IsolationConfirmed, state.IsolationComplete} {
			n := c.Node(4 + i)
			c.decide(state.KindNodeChange, state.NodeChange{Node: n.ID, Flags: &state.FlagPatch{MasterCapable: new(false)}})
			c.Settle()
			old := c.Master()
			id := old.isolateUntil(n, moment)
			old.Crash()
			if j := c.Job(id); j.Status != state.JobSuccess {
				t.Errorf("%s: the job ends with %s: %s", moment, j.Status, j.Error)
			}
			c.must(n.checkIsolation(state.IsolationComplete))
			old.Start()
		}
	})
}

// isolateUntil submits root's job to a master, and returns while it runs, as soon as the target
// has this isolation.
func (n *Node) isolateUntil(target *Node, want state.Isolation) (id int64) {
	c, client := n.c, rpc.NewLocalClient(n.dialMasterd)
	c.t.Helper()
	defer client.Close()
	c.must(client.Do(c.t.Context(), http.MethodPost, "/2/nodes/"+string(target.Name)+"/modify", json.RawMessage(isolateBody), &id))
	for end := c.Now() + Limit; ; c.Pass(step) {
		st, err := n.Masterd().State()
		c.must(err)
		if st.Jobs[id].Status.Ended() || c.Now() > end {
			c.t.Fatalf("the job is %s, and the isolation was not seen as %s", st.Jobs[id].Status, want)
		}
		if st.Node(target.ID).Isolation == want {
			return id
		}
	}
}

// joinWith admits a node as gnt-node add does, and returns the job that follows.
func (c *Cluster) joinWith(n *Node, req wire.Admit) string {
	c.t.Helper()
	client := rpc.NewLocalClient(c.Master().dialMasterd)
	defer client.Close()
	var admitted wire.Admitted
	var reply rpc.JoinReply
	req.Name = n.Name
	c.must(client.Do(c.t.Context(), http.MethodPost, "/2/admissions", req, &admitted))
	c.Await(Limit, func() error {
		return n.local.Do(c.t.Context(), http.MethodPost, rpc.LocalJoin, rpc.JoinRequest{Token: admitted.Token}, &reply)
	})
	n.ID = reply.Node
	n.awaitIsolation(state.IsolationComplete)
	c.Settle()
	st, err := c.State()
	c.must(err)
	log, err := json.Marshal(st.Jobs[st.NextJob-1].Log)
	c.must(err)
	return string(log)
}

func TestAdmissionIsolatesAndTags(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 1, Options{}, func(t *testing.T, c *Cluster) {
		c.scopeDanaOn()
		c.Pass(time.Second) // a record cannot be dated in the first second of virtual time
		n := c.Machine()
		for _, req := range []wire.Admit{{MasterCapable: new(false), Tags: []string{"web", "db", "db"}}, {Readd: true}} {
			if req.Readd {
				n.Stop()
				n.Reinstall()
				n.Start()
			}
			if log := c.joinWith(n, req); !strings.Contains(log, "gives administrator 'dana' root") {
				t.Errorf("readd=%t: %s", req.Readd, log)
			}
		}
	})
}

func TestTagsNameWhoBecomesRoot(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, Options{Pool: 1}, func(_ *testing.T, c *Cluster) {
		n := c.Node(2)
		c.scopeDanaOn()
		c.runNodeJob(n, http.MethodPut, "/tags", `["db"]`, "no access", "gnt-node modify --master-capable=no "+string(n.Name))
		c.runNodeJob(n, http.MethodDelete, "/tags", `["db"]`)
		c.runNodeJob(n, http.MethodPost, "/modify", isolateBody)
		c.runNodeJob(n, http.MethodPut, "/tags?dry-run=1", `["db"]`, "would give administrator 'dana' root")
		c.runNodeJob(n, http.MethodPut, "/tags", `["db"]`, "gives administrator 'dana' root", "effective on 2 of 2")
	})
}

func TestUnmarkedNodeIsPromotedAfterItsAcknowledgement(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, Options{}, func(t *testing.T, c *Cluster) {
		n := c.other()
		c.scopeDanaOn(n)
		c.runNodeJob(n, http.MethodPost, "/modify", isolateBody)
		c.runNodeJob(n, http.MethodPost, "/modify", unmarkBody, "what they left behind", "Auto-promoting")
		c.Settle()
		if len(n.Leftovers()) == 0 {
			t.Error("it has no candidate keys")
		}
		c.runNodeJob(n, http.MethodPost, "/modify", isolateBody)
		n.PowerOff()
		c.runNodeJob(n, http.MethodPost, "/modify", unmarkBody, "cannot be a master candidate until")
		c.runNodeJob(n, http.MethodPost, "/modify", unmarkBody, "cannot be a master candidate until")
		c.must(n.checkIsolation(state.IsolationEnding))
		c.Heal()
		n.Start()
		n.awaitIsolation("")
		c.Must(Candidate(n, true))
		c.Settle()
	})
}
