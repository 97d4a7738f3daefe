package vcluster

import (
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/masterd/opcode"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// joiner is a new machine with a join token.
type joiner struct {
	*Node
	token string
	reply rpc.JoinReply
	ended chan error
}

func newJoiner(c *Cluster) *joiner {
	n := c.Machine()
	c.Pass(time.Second)
	token, err := c.Token(n.Name)
	c.must(err)
	return &joiner{Node: n, token: token, ended: make(chan error, 1)}
}

// startJoin runs noded join once, in the background.
func (j *joiner) startJoin() {
	j.reply = rpc.JoinReply{}
	go func() {
		j.ended <- j.local.Do(j.c.t.Context(), "POST", rpc.LocalJoin+"?await=1", rpc.JoinRequest{Token: j.token}, &j.reply)
	}()
}

func (j *joiner) wantJoined() {
	j.c.t.Helper()
	if err := <-j.ended; err != nil || j.reply.Unreached.IsValid() {
		j.c.t.Fatalf("join: got error %v, unreached %t; want success", err, j.reply.Unreached.IsValid())
	}
	j.ID = j.reply.Node
}

// wantTokenUsed tries the token on a second machine.
func (j *joiner) wantTokenUsed() {
	c := j.c
	c.t.Helper()
	other := c.Machine()
	c.awaitIdle()
	err := other.local.Do(c.t.Context(), "POST", rpc.LocalJoin, rpc.JoinRequest{Token: j.token}, new(rpc.JoinReply))
	if cluster.CodeOf(err) != cluster.CodeTokenUsed {
		c.t.Errorf("join of a second machine: got %v, want %s", err, cluster.CodeTokenUsed)
	}
	other.Stop()
	c.Nodes = c.Nodes[:len(c.Nodes)-1]
}

// separateVoters ends the leadership in a cluster of three. A new machine still reaches them all.
func separateVoters(c *Cluster, cut ...*Node) {
	for _, a := range cut {
		for _, b := range c.Nodes[:3] {
			if a != b {
				c.Net.Block(a.Addr, b.Addr)
				c.Net.Block(b.Addr, a.Addr)
			}
		}
	}
}

// TestJoinSurvivesChangeOfMaster ends the leadership after each round trip of a join.
func TestJoinSurvivesChangeOfMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, fate := range []string{"reelected", "replaced", "dead"} {
		t.Run(fate, func(t *testing.T) {
			for after, more := defaultLatency/2, true; more && after < 60*defaultLatency; after += 2 * defaultLatency {
				t.Run(after.String(), func(t *testing.T) {
					suite.KeepInCI(t, after > 8*defaultLatency && after < 12*defaultLatency) // the commit and the signatures
					Run(t, 3, Options{}, func(_ *testing.T, c *Cluster) { more = interruptJoin(c, fate, after) })
				})
			}
		})
	}
}

// interruptJoin reports whether the join was still running when the fault began.
func interruptJoin(c *Cluster, fate string, after time.Duration) (wasRunning bool) {
	if fate == "reelected" {
		c.Must(Change{ID: opcode.ClusterSetParams, FailoverBy: cluster.FailoverByMaster})
	}
	old := c.Master()
	j := newJoiner(c)
	j.startJoin()
	c.Pass(after)
	wasRunning = len(j.ended) == 0

	switch fate {
	case "reelected":
		separateVoters(c, c.Nodes[:3]...)
		c.Pass(3 * time.Second)
		c.Heal()
	case "replaced":
		separateVoters(c, old)
		c.Pass(3 * time.Second)
		defer c.Heal()
	case "dead":
		old.Crash()
		defer old.Start()
	}

	j.wantJoined()
	j.wantTokenUsed()
	if got := c.Master(); (got == old) != (fate == "reelected") {
		c.t.Errorf("got master %s, want %s %s", got.Short(), old.Short(), fate)
	}
	return wasRunning
}

// awaitCommit returns when the master has committed the admission, and not yet published it.
func (j *joiner) awaitCommit() {
	for len(j.ended) == 0 {
		j.c.Pass(defaultLatency / 2)
		st, err := j.c.State()
		j.c.must(err)
		if st.NodeByName(j.Name) != nil {
			return
		}
	}
}

// TestJoinWaitsForMaster: a join outlasts a minute without a master. Later it gives advice, which works
// only on the machine that has used the token.
func TestJoinWaitsForMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		j := newJoiner(c)
		j.startJoin()
		j.awaitCommit()
		separateVoters(c, c.Nodes[:3]...)
		c.Pass(time.Minute)
		if len(j.ended) > 0 {
			t.Fatalf("after a minute: got %v, want a join that waits", <-j.ended)
		}

		const advice = "run noded join again on this machine"
		if err := <-j.ended; cluster.CodeOf(err) != cluster.CodeUnavailable || !strings.Contains(cluster.HintOf(err), advice) {
			t.Fatalf("got %v with hint %q, want %q", err, cluster.HintOf(err), advice)
		}

		c.Heal()
		j.wantTokenUsed()
		j.startJoin()
		j.wantJoined()
	})
}

// TestJoinRepeatedAfterVacancy: the node is admitted, and then no master calls it. The advice is to repeat the command.
func TestJoinRepeatedAfterVacancy(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		j := newJoiner(c)
		j.startJoin()
		for len(j.ended) == 0 && !atomicfile.Exists(j.Paths().CACert()) {
			c.Pass(defaultLatency / 2)
		}
		c.crashNodes(c.Nodes[:3]...)
		if err := <-j.ended; err != nil || !j.reply.Unreached.IsValid() {
			t.Fatalf("got %+v, %v; want a node that is admitted and not reached", j.reply, err)
		}

		for _, n := range c.Nodes[:3] {
			n.Start()
		}
		c.Master()
		j.wantTokenUsed()
		j.startJoin()
		j.wantJoined()
	})
}

// TestJoinAfterRestartOfVoters: a voter that has not applied its log again does not call the token unknown.
func TestJoinAfterRestartOfVoters(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(_ *testing.T, c *Cluster) {
		j := newJoiner(c)
		separateVoters(c, c.Nodes[:3]...)
		for _, n := range c.Nodes[:3] {
			n.Restart()
		}

		c.Pass(time.Second)
		j.startJoin()
		c.Pass(time.Second)
		c.Heal()
		j.wantJoined()
	})
}

// TestJoinFindsLaterVoters: the only candidate that the token names loses power during the join.
func TestJoinFindsLaterVoters(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 1, Options{}, func(_ *testing.T, c *Cluster) {
		second, third := c.Machine(), c.Machine()
		j := newJoiner(c)
		c.Join(second)
		c.Join(third)
		c.Pass(10 * time.Second) // they get their votes

		j.startJoin()
		j.awaitCommit()
		c.Node(1).PowerOff()
		j.wantJoined()

		c.Heal()
		c.Node(1).Start()
	})
}
