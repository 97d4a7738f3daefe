package vcluster

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

// off switches all machines off for a while, at a moment in which all hold the newest map. A node
// that misses a change of the voters would trust no map after a long time (candmap/README.rst,
// "The long-range rule"). For the same reason each is cut off from all others before the first one stops.
func (c *Cluster) off(d time.Duration) {
	c.t.Helper()
	c.Await(Limit, c.checkPublished)
	were := c.Up()
	var alone [][]netip.Addr
	for _, n := range were {
		alone = append(alone, []netip.Addr{n.Addr})
	}
	c.Net.Partition(alone...)
	for _, n := range were {
		n.Stop()
	}
	c.Heal()
	c.Pass(d)
	for _, n := range were {
		n.Start()
	}
}

// checkPublished returns nil if all running nodes hold the newest committed map.
func (c *Cluster) checkPublished() error {
	st, err := c.State()
	if err != nil {
		return err
	}
	for _, n := range c.Up() {
		if s, err := n.Status(); err != nil || s.Hash != st.Head().Hash {
			return errors.Join(fmt.Errorf("%s does not hold map %s", n.Short(), st.Head().Version), err)
		}
	}
	return nil
}

// ends returns the time at which a node's certificates expire, according to the replicated
// state.
func ends(n *state.Node) (map[pki.Kind]time.Time, error) {
	out := map[pki.Kind]time.Time{}
	for _, der := range [][]byte{n.Certs.Server, n.Certs.Identity, n.Certs.Candidate} {
		if der == nil {
			continue
		}
		cert, err := pki.ParseCertDER(der)
		if err != nil {
			return nil, err
		}
		id, err := pki.Identify(cert)
		if err != nil {
			return nil, err
		}
		out[id.Kind] = id.NotAfter
	}
	return out, nil
}

// young returns nil if no running node has a certificate that is due for renewal, or two
// listed certificates of the same kind.
func (c *Cluster) young() error {
	st, err := c.State()
	if err != nil {
		return err
	}
	if err := idle(st); err != nil {
		return err
	}
	for _, n := range st.SortedNodes() {
		if node := c.ByID(n.UUID); !node.Up() {
			continue
		}
		until, err := ends(n)
		if err != nil {
			return err
		}
		for kind, end := range until {
			if left := time.Until(end); left < pki.LifetimeNode/3 {
				return fmt.Errorf("%s: its %s certificate ends in %v", n.Name, kind, left)
			}
		}
		if len(n.Server) != 1 || len(n.Identity) != 1 || n.Keys != nil && len(n.Keys.Client) != 1 || !n.RenewBefore.IsZero() {
			return fmt.Errorf("%s: %d and %d pins are listed, marked %v", n.Name, len(n.Server), len(n.Identity), n.RenewBefore)
		}
	}
	return nil
}

// sleepOf switches a node off for this time. Twice a year the other nodes run for some
// minutes and renew their certificates.
func (c *Cluster) sleepOf(away *Node, d time.Duration) {
	c.t.Helper()
	away.Stop()
	for end := c.Now() + d; c.Now() < end; {
		c.off(min(182*day, end-c.Now()))
		c.Settle()
		c.Await(10*time.Minute, c.young)
	}
}

// wake starts a node that was off, and returns when it works as a member again. It reports
// whether local root had to accept the map, because the voters had changed meanwhile.
func (c *Cluster) wake(away *Node) (trusted bool) {
	c.t.Helper()
	away.Start()
	c.Await(20*time.Minute, func() error {
		if s, err := away.Status(); err == nil && !s.Fresh && strings.Contains(s.Problem, "noded trust HASH") && !trusted {
			c.Pass(10 * time.Second) // the node may follow by itself
			if s, err = away.Status(); err == nil && !s.Fresh {
				hash := mustView(c, c.Master()).Map.Hash()
				trusted = away.local.Do(c.t.Context(), "POST", rpc.LocalTrust, rpc.TrustRequest{Hash: hash}, nil) == nil
			}
		}
		return errors.Join(c.young(), c.Check())
	})
	return trusted
}

// TestExpiredNodeReturns: a node is off for four and a half years. It returns by itself, in
// every role.
func TestExpiredNodeReturns(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, role := range []cluster.Role{cluster.RoleRegular, cluster.RoleCandidate, cluster.RoleMaster} {
		t.Run(role.String(), func(t *testing.T) {
			suite.KeepInCI(t, role == cluster.RoleCandidate)
			Run(t, 5, Options{Pool: 4}, func(t *testing.T, c *Cluster) {
				away := map[cluster.Role]*Node{cluster.RoleRegular: c.Node(5), cluster.RoleCandidate: c.other(), cluster.RoleMaster: c.Master()}[role]
				c.sleepOf(away, 9*year/2)
				st, err := c.State()
				c.must(err)
				until, err := ends(st.Node(away.ID))
				c.must(err)
				for kind, end := range until {
					if time.Until(end) > 0 {
						t.Fatalf("its %s certificate has not ended", kind)
					}
				}
				t.Logf("local root had to vouch: %v", c.wake(away))
				c.Must(Candidate(c.other(), false))
				c.Must(Candidate(c.Node(5), true))
				c.Settle()
				c.Await(3*time.Minute, c.checkNothingPending)
				if left := c.found(); left != "" {
					t.Errorf("verify finds:\n%s", left)
				}
			})
		})
	}
}

// TestExpiredOfAFormerAuthority: the authority is changed some days before an expired node
// returns. The node knows only the old authority, and its own certificate is from that one.
func TestExpiredOfAFormerAuthority(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		away := c.Node(4)
		c.sleepOf(away, 9*year/2)
		c.Must(Change{ID: opcode.ClusterRenewCrypto, NewCA: true})
		c.off(10 * day)
		c.Settle()
		if st, err := c.State(); err != nil || len(st.CA.Old) != 1 {
			t.Fatalf("the former authority is not kept for the node: %v", err)
		}
		c.wake(away)
		c.Await(10*time.Minute, c.renewedAll)
	})
}

// TestExpiredForTooLong: after the grace period, the node and the cluster both say that the
// node must be added again.
func TestExpiredForTooLong(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		away := c.Node(4)
		c.sleepOf(away, pki.LifetimeNode+pki.Grace+day)
		away.Start()
		c.Await(2*time.Minute, func() error {
			s, err := away.Status()
			if err == nil && !strings.Contains(s.Problem, "--readd") {
				err = fmt.Errorf("it says: %s", s.Problem)
			}
			return err
		})
		if v := mustView(c, away); v.Fresh {
			t.Error("it is fresh")
		}
		report := c.found()
		for _, want := range []string{"ERROR: node node4.vc.test: its certificates expired", "days ago"} {
			if !strings.Contains(report, want) {
				t.Errorf("verify does not say %q:\n%s", want, report)
			}
		}
		st, err := c.State()
		c.must(err)
		if len(st.Node(away.ID).Identity) != 1 {
			t.Error("it got something")
		}
		away.Stop()
		c.Must(Remove(away))
	})
}

// TestTrustAfterExpiry: a node was off for so long that the voters changed, and none of the
// nodes that it knows still has its old key.
func TestTrustAfterExpiry(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{}, func(t *testing.T, c *Cluster) {
		away := c.Node(5)
		away.Stop()
		c.Must(Candidate(c.Node(4), true))
		c.Must(Candidate(c.other(), false))
		c.sleepOf(away, 9*year/2)
		if !c.wake(away) {
			t.Error("it crossed a change of voters automatically")
		}
	})
}

// TestWholeClusterExpired: all machines were off until their certificates had expired, so the
// voters do not accept each other. One of them is recovered. The others return as expired
// nodes, after local root has accepted the map.
func TestWholeClusterExpired(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		c.off(9 * year / 2)
		c.Pass(time.Minute)
		c.goOn(c.Node(1), id)
		c.Await(Limit, c.Node(1).ready)
		for _, n := range c.Nodes[1:] {
			c.Await(Limit, func() error {
				return n.local.Do(c.t.Context(), "POST", rpc.LocalTrust, rpc.TrustRequest{Hash: mustView(c, c.Node(1)).Map.Hash()}, nil)
			})
		}
		c.Await(10*time.Minute, c.young)
		c.allAgain(3)
	})
}

// TestSoleVoterExpired: a single voter needs no other node to accept it, so it continues by
// itself.
func TestSoleVoterExpired(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
		c.off(9 * year / 2)
		c.Settle()
		c.Await(10*time.Minute, c.young)
	})
}

// found runs gnt-cluster verify and returns its errors and warnings. It leaves out those
// about sshd, because there is no sshd here.
func (c *Cluster) found() string {
	c.t.Helper()
	var lines []string
	for _, log := range c.Do(Change{ID: "OP_CLUSTER_VERIFY"}).Log {
		for _, e := range log {
			bad := strings.Contains(e.Text, "- ERROR: ") || strings.Contains(e.Text, "- WARNING: ")
			if bad && !strings.Contains(e.Text, "ssh communication with node") {
				lines = append(lines, e.Text)
			}
		}
	}
	return strings.Join(lines, "\n")
}

// TestWrongClockRenewsNothing: a node's own wrong clock does not decide whether its
// certificate is due or has expired.
func TestWrongClockRenewsNothing(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, skew := range []time.Duration{3 * year, 9 * year / 2, 6 * year} {
		t.Run(skew.String(), func(t *testing.T) {
			suite.KeepInCI(t, skew == 9*year/2)
			Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
				listed := func() []cluster.Digest {
					pins := c.pins()
					slices.SortFunc(pins, func(a, b cluster.Digest) int { return bytes.Compare(a[:], b[:]) })
					return pins
				}
				n, before := c.Node(4), listed()
				n.Stop()
				n.Skew = skew
				n.Start()
				c.Pass(5 * time.Minute)
				if s, err := n.Status(); err != nil || s.Fresh {
					t.Errorf("with a clock that is %v ahead it is fresh: %v", skew, err)
				}
				n.Stop()
				if !slices.Equal(listed(), before) {
					t.Error("something was renewed")
				}
				n.Skew = 0
				n.Start()
				c.Settle()
			})
		})
	}
}
