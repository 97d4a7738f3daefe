package vcluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// halfYear is far longer than the trust period.
const halfYear = 182 * day

// stopVoter makes the master give the vote to a standby.
func stopVoter(c *Cluster) { c.voterBesideMaster().Stop() }

func renewSigningKeys(c *Cluster) {
	_, err := c.SubmitTo(c.Master(), Change{ID: opcode.ClusterRenewCrypto, NewSigning: true})
	c.must(err)
}

// awaitNewAuthority begins a change, and returns in the moment in which the master has committed a map
// with another authority. No other voter has signed that map.
func (c *Cluster) awaitNewAuthority(begin func(*Cluster)) {
	c.t.Helper()
	master := c.Master().Masterd()
	read := func() candmap.Authority {
		st, err := master.State()
		c.must(err)
		return st.HeadMap().Authority()
	}
	before := read()
	begin(c)
	for end := c.Now() + Limit; read().Equal(before); c.Pass(defaultLatency / 2) {
		if c.Now() > end {
			c.t.Fatal("the authority does not change")
		}
	}
}

// cutPower kills all running nodes in this moment, and starts them after a while.
func (c *Cluster) cutPower(d time.Duration) {
	c.t.Helper()
	were := c.Up()
	c.powerFails()
	c.Pass(d)
	for _, n := range were {
		n.Start()
	}
}

// trustWhereAsked runs noded trust on each node that asks for it, until the cluster has settled.
// It returns the number of these nodes.
func (c *Cluster) trustWhereAsked() int {
	c.t.Helper()
	c.Master()
	trusted := map[*Node]bool{}
	if c.within(defaultLease, c.Check) == nil {
		return 0
	}
	c.Await(Limit, func() error {
		st, err := c.State()
		if err != nil {
			return err
		}
		for _, n := range c.Up() {
			if s, serr := n.Status(); serr == nil && strings.Contains(s.Problem, "noded trust HASH") {
				trusted[n] = true
				err = errors.Join(err, n.local.Do(c.t.Context(), "POST", rpc.LocalTrust, rpc.TrustRequest{Hash: st.Head().Hash}, nil))
			}
		}
		return errors.Join(err, c.Check())
	})
	return len(trusted)
}

// TestLongCutWhileAuthorityChanges cuts the power for half a year between the commit of a map with another
// authority and its arrival on the nodes. The cluster always gets a master. The nodes follow by themselves
// if a majority can still confirm their map. Otherwise they ask for noded trust, which works.
func TestLongCutWhileAuthorityChanges(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, cut := range map[string]struct {
		begin   func(*Cluster)
		after   time.Duration
		trusted int
	}{
		"keys, the master has signed":       {renewSigningKeys, 0, 0},
		"keys, all have signed":             {renewSigningKeys, defaultLatency, 4},
		"keys, only the master has the map": {renewSigningKeys, 2 * defaultLatency, 3},
		"voters, one of two has signed":     {stopVoter, 0, 3},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, 4, Options{Pool: 4}, func(t *testing.T, c *Cluster) {
				c.awaitNewAuthority(cut.begin)
				c.Pass(cut.after)
				c.cutPower(halfYear)
				if got := c.trustWhereAsked(); got != cut.trusted {
					t.Errorf("%d nodes needed noded trust, want %d", got, cut.trusted)
				}
			})
		})
	}
}

// TestTrustMapThatOnlyTheMasterHas: all nodes have refused the master's map, so none offers it. The first
// noded trust works, also between two deliveries.
func TestTrustMapThatOnlyTheMasterHas(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 4}, func(t *testing.T, c *Cluster) {
		c.awaitNewAuthority(stopVoter)
		c.cutPower(31 * day)
		master := c.Master()
		c.Pass(10*time.Second + 300*time.Millisecond)
		st, err := c.State()
		c.must(err)
		c.must(master.local.Do(t.Context(), "POST", rpc.LocalTrust, rpc.TrustRequest{Hash: st.Head().Hash}, nil))
		c.trustWhereAsked()
	})
}

// TestLongCutDuringRenewal cuts the power for half a year while all keys and certificates are replaced.
// The job continues and completes the renewal.
func TestLongCutDuringRenewal(t *testing.T) {
	suite.Require(t, suite.Slow)
	r, parts := everyRenewal["all"], 2
	if every {
		parts = 12
	}
	r.change.ID = opcode.ClusterRenewCrypto
	for k := range parts {
		t.Run(fmt.Sprint(k), func(t *testing.T) {
			suite.KeepInCI(t, k == 0)
			Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
				span := c.span(r.change)
				c.Pass(2 * time.Second) // certificates contain the second of their issue
				id, err := c.SubmitTo(c.Master(), r.change)
				c.must(err)
				c.Pass(span * time.Duration(k+1) / time.Duration(parts+1))
				c.cutPower(halfYear)
				t.Logf("%d nodes needed noded trust", c.trustWhereAsked())
				if j := c.Job(id); j.Status != state.JobSuccess {
					t.Fatalf("the job is %s: %s", j.Status, j.Error)
				}
				c.must(c.eventually(func() error { return r.whole(c) }))
			})
		})
	}
}

// TestFailingTermsAreSlow: no voter can begin its term, because all clocks differ. They hand the leadership
// to one another, but not as fast as they can.
func TestFailingTermsAreSlow(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		c.powerFails()
		for i, n := range c.Nodes {
			n.Skew = time.Duration(i) * time.Minute
			n.Start()
		}
		const seconds = 10
		c.Pass(seconds * time.Second)
		if got := strings.Count(c.Log(), "begin the term as master"); got == 0 || got > 2*seconds*len(c.Nodes) {
			t.Errorf("%d terms failed in %d s", got, seconds)
		}
		for i, n := range c.Nodes {
			n.StepClock(-time.Duration(i) * time.Minute)
		}
	})
}
