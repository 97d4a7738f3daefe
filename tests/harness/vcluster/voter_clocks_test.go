package vcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
)

// The lease of these tests, and the allowance that follows from it.
const (
	votersLease     = 32 * time.Second
	votersAllowance = votersLease / 4
)

// runWithVoters runs a scenario with the master m, the voters a and b, and a regular node 4.
func runWithVoters(t *testing.T, latency time.Duration, scenario func(t *testing.T, c *Cluster, m, a, b *Node)) {
	t.Helper()
	Run(t, 4, Options{Pool: 3, Lease: votersLease, Latency: latency}, func(t *testing.T, c *Cluster) {
		c.requireMaster(c.Node(1))
		scenario(t, c, c.Node(1), c.Node(2), c.Node(3))
	})
}

func (c *Cluster) requireMaster(want *Node) {
	c.t.Helper()
	if m := c.Master(); m != want {
		c.t.Fatalf("the master is %s, want %s", m.Short(), want.Short())
	}
}

func (c *Cluster) requireAllFresh() {
	c.t.Helper()
	for _, n := range c.Up() {
		if s, err := n.Status(); err != nil || !s.Fresh {
			c.t.Fatalf("%s is stale: %v", n.Short(), err)
		}
	}
}

func (c *Cluster) requireReadings(err error, nodes ...*Node) {
	c.t.Helper()
	for _, n := range nodes {
		if err == nil || !strings.Contains(err.Error(), string(n.Name)+" shows ") {
			c.t.Fatalf("no reading of %s in: %v", n.Short(), err)
		}
	}
}

func (c *Cluster) countElections() int { return strings.Count(c.Log(), "member: leading") }

// TestVotersDifferByTheAllowance: with one voter down, the faster and the slower one work as master.
func TestVotersDifferByTheAllowance(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWithVoters(t, 20*time.Millisecond, func(t *testing.T, c *Cluster, m, a, b *Node) {
		b.Crash()
		a.StepClock(-votersAllowance)
		for _, next := range []*Node{a, m} {
			p := c.Hire("bob")
			before, err := c.State()
			c.must(err)
			_, err = next.failover("")
			c.must(err)
			c.Fire(p)
			for range votersLease / time.Second {
				c.Pass(time.Second)
				c.requireAllFresh()
			}
			c.requireMaster(next)
			st, err := c.State()
			c.must(err)
			if maps := len(st.After(before.Head().Version)); maps > 2 || st.Replaced(before.Head()) {
				t.Errorf("%d new maps; replaced: %t", maps, st.Replaced(before.Head()))
			}
		}
		shorter := state.ParamsChange{Params: state.ParamsPatch{LeaseSeconds: new(uint32(12))}}
		c.requireReadings(m.Masterd().Change(t.Context(), state.KindParamsChange, shorter, "test", ""), m, a)
		a.StepClock(votersAllowance)
		b.Start()
	})
}

// TestNoVotersAgree: every voter refuses a revocation at once, and there are no elections.
func TestNoVotersAgree(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWithVoters(t, 0, func(t *testing.T, c *Cluster, m, a, b *Node) {
		voters := []*Node{m, a, b}
		requireRefusals := func(change Change, ofMaster string) {
			for _, n := range voters {
				began := time.Now()
				_, err := c.SubmitTo(n, change)
				c.requireReadings(err, voters...)
				if n == m && !strings.Contains(err.Error(), ofMaster) {
					t.Errorf("want %q in: %v", ofMaster, err)
				}
				if took := time.Since(began); took > time.Second || !strings.Contains(cluster.HintOf(err), "noded deny") {
					t.Errorf("%s after %s: hint %q", n.Short(), took, cluster.HintOf(err))
				}
				_, err = n.failover("")
				c.requireReadings(err, voters...)
			}
		}
		a.StepClock(2 * votersAllowance)
		b.StepClock(-2 * votersAllowance)
		requireRefusals(Offline(c.Node(4), true), "is committed")
		for _, n := range voters {
			n.Restart()
		}
		c.Pass(10 * time.Second)
		elections := c.countElections()
		c.Pass(votersLease)
		requireRefusals(Remove(c.Node(4)), "changed nothing")
		if now := c.countElections(); now != elections || now == 0 {
			t.Errorf("%d elections, and then %d", elections, now)
		}
		a.StepClock(-2 * votersAllowance)
		b.StepClock(2 * votersAllowance)
		c.Pass(5 * time.Second)
		if st, err := c.State(); err != nil || len(st.Nodes) != 4 || !st.Node(c.Node(4).ID).Flags.Offline {
			t.Fatalf("want the committed change, and not the refused one: %v", err)
		}
		c.Must(Offline(c.Node(4), false))
		c.requireAllFresh()
	})
}

// TestMasterWithWrongClockGivesWay: it does not get the role back by a failover, either.
func TestMasterWithWrongClockGivesWay(t *testing.T) {
	suite.Require(t, suite.Slow)
	for by, step := range map[cluster.FailoverBy]time.Duration{cluster.FailoverByVoters: time.Hour, cluster.FailoverByMaster: -time.Minute} {
		t.Run(string(by), func(t *testing.T) {
			runWithVoters(t, 0, func(t *testing.T, c *Cluster, m, a, b *Node) {
				if by == cluster.FailoverByMaster {
					c.Must(Change{ID: opcode.ClusterSetParams, FailoverBy: by})
				}
				elections := c.countElections()
				m.StepClock(step)
				c.Pass(votersLease / 2)
				next := c.Master()
				_, err := m.failover("")
				c.requireReadings(err, m, a, b)
				_, err = next.failover(string(m.Name))
				c.requireReadings(err, m, a, b)
				c.Fire(c.Hire("bob"))
				if n := c.countElections() - elections; next == m || n != 1 {
					t.Errorf("%s is master after %d elections", next.Short(), n)
				}
				m.StepClock(-step)
			})
		})
	}
}

// TestDemotionLeavesVotersThatDiffer: a voter loses its role while the clock of the third one is wrong.
func TestDemotionLeavesVotersThatDiffer(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWithVoters(t, 0, func(t *testing.T, c *Cluster, _, a, b *Node) {
		b.StepClock(-time.Minute)
		c.Must(Offline(a, true))
		c.Fire(c.Hire("bob"))
		b.StepClock(time.Minute)
	})
}

// TestOnlyVoterFollowsSmallCorrection: its signer would confirm the old time for ever.
func TestOnlyVoterFollowsSmallCorrection(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 1, Options{Pool: 1, Lease: votersLease}, func(t *testing.T, c *Cluster) {
		c.Master().StepClock(votersAllowance / 2)
		c.Must(Change{ID: opcode.ClusterSetParams, FailoverBy: cluster.FailoverByMaster})
		st, err := c.State()
		c.must(err)
		if age := c.Master().now().Sub(st.HeadMap().Issued); age > time.Second {
			t.Errorf("the new map is dated %s ago", age)
		}
	})
}

// askForRefusal makes a request on masterd's socket, and returns the error in the answer.
func (n *Node) askForRefusal(method, path, body string) (refusal wire.Error) {
	n.c.t.Helper()
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return n.DialMasterd(ctx) }}
	r, err := http.NewRequestWithContext(n.c.t.Context(), method, "http://masterd"+path, strings.NewReader(body))
	n.c.must(err)
	r.Header.Set("Content-Type", "application/json")
	answer, err := transport.RoundTrip(r)
	n.c.must(err)
	defer answer.Body.Close()
	n.c.must(json.NewDecoder(answer.Body).Decode(&refusal))
	return refusal
}

// TestClocksStepDuringJob: one voter is cut off, and the clock of the other is set after the job was taken.
func TestClocksStepDuringJob(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWithVoters(t, 0, func(t *testing.T, c *Cluster, m, a, b *Node) {
		c.Partition(b)
		id, err := c.SubmitTo(m, Offline(c.Node(4), true))
		c.must(err)
		a.StepClock(-time.Minute)
		c.Pass(4 * time.Second)
		for _, n := range []*Node{m, a} {
			e := n.askForRefusal(http.MethodGet, fmt.Sprintf("/2/jobs/%d/wait", id), `{"fields":["status"],"previous_job_info":["running"],"previous_log_serial":1000}`)
			if !e.ClocksDiffer || !strings.Contains(e.Message, "is committed") {
				t.Errorf("the job on %s: %+v", n.Short(), e)
			}
			e = n.askForRefusal(http.MethodDelete, "/2/administrators/bob/access", "")
			if !e.ClocksDiffer || e.Unsure || !strings.Contains(e.Message, "changed nothing") {
				t.Errorf("a removal on %s: %+v", n.Short(), e)
			}
			if e = n.askForRefusal(http.MethodGet, "/2/status", ""); !e.ClocksDiffer {
				t.Errorf("the status on %s: %+v", n.Short(), e)
			}
		}
		a.StepClock(time.Minute)
		c.Heal()
		if j := c.Job(id); j.Status != state.JobSuccess {
			t.Errorf("the job: %s: %s", j.Status, j.Error)
		}
	})
}

// TestAllVotersStartIn1970: their clocks agree, but no map can have that date.
func TestAllVotersStartIn1970(t *testing.T) {
	suite.Require(t, suite.Slow)
	const behind = 30 * 365 * 24 * time.Hour
	for _, pool := range []int{1, 3} {
		t.Run(fmt.Sprint(pool, " voters"), func(t *testing.T) {
			Run(t, 4, Options{Pool: pool}, func(t *testing.T, c *Cluster) {
				voters := c.Nodes[:pool]
				for _, n := range voters {
					n.Crash()
					n.StepClock(-behind)
					n.Start()
				}
				c.Pass(c.twoElections())
				elections := c.countElections()
				c.Pass(c.opts.Lease)
				for _, n := range voters {
					_, err := c.SubmitTo(n, Offline(c.Node(4), true))
					c.requireReadings(err, voters...)
				}
				if more := c.countElections() - elections; more > 0 {
					t.Errorf("%d more elections", more)
				}
				for _, n := range voters {
					n.StepClock(behind)
				}
				c.Pass(2 * c.opts.Lease)
				c.requireAllFresh()
			})
		})
	}
}

// TestLossOfVoteThatClocksWouldBlock: three of five voters agree, and one of them is to go.
func TestLossOfVoteThatClocksWouldBlock(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{Pool: 5, Lease: votersLease}, func(t *testing.T, c *Cluster) {
		c.requireMaster(c.Node(1))
		others := []*Node{c.Node(2), c.Node(3), c.Node(5)}
		slices.SortFunc(others, func(a, b *Node) int { return state.CompareID(a.ID, b.ID) })
		fast, slow := others[0], others[1] // the lowest IDs keep their votes
		fast.StepClock(2 * votersAllowance)
		slow.StepClock(-2 * votersAllowance)
		id, err := c.SubmitTo(c.Node(1), Offline(c.Node(4), true))
		c.must(err)
		c.requireReadings(errors.New(c.Job(id).Error), fast, slow)
		if c.awaitCertState().Node(c.Node(4).ID).Flags.Offline {
			t.Error("the change was made")
		}
		c.Fire(c.Hire("bob"))
		fast.StepClock(-2 * votersAllowance)
		slow.StepClock(2 * votersAllowance)
		c.Must(Offline(c.Node(4), true))
	})
}
