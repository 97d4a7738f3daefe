package vcluster

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/jobs"
	"rolekey/masterd/opcode"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// TestG7VoterMissedRenewal: voters are down while keys or certificates are replaced. When they
// return, the master and others are lost for good, so an election needs these voters. The
// remaining nodes send them the map, so that they recognise the new keys and certificates.
func TestG7VoterMissedRenewal(t *testing.T) {
	suite.Require(t, suite.Slow)
	for what, r := range everyRenewal {
		for voters, away := range map[int]int{3: 1, 5: 2} {
			t.Run(fmt.Sprintf("%s/%d", what, voters), func(t *testing.T) {
				suite.KeepInCI(t, voters == 3 && (what == "all" || what == "certificates"))
				Run(t, voters, Options{Pool: voters}, func(t *testing.T, c *Cluster) { missed(t, c, r, away) })
			})
		}
	}
}

func missed(t *testing.T, c *Cluster, r listed, away int) {
	before := r.now(c)
	r.change.ID = opcode.ClusterRenewCrypto
	gone := c.Nodes[len(c.Nodes)-away:]
	for _, n := range gone {
		if n == c.Master() {
			t.Fatalf("%s is to be away, and is the master", n.Short())
		}
		n.Crash()
	}
	c.Must(r.change)
	st, err := c.State()
	c.must(err)
	if n := len(st.Voters()); n != len(c.Nodes) {
		t.Fatalf("%d nodes vote, so that the others are not needed", n)
	}
	dead := append([]*Node{c.Master()}, c.others(away-1)...)
	for _, n := range dead {
		n.Crash()
	}
	for _, n := range gone {
		n.Start()
	}
	c.Settle()
	for _, n := range dead {
		n.Start()
	}
	c.Settle()
	c.Await(Limit, func() error {
		return errors.Join(r.whole(c), c.none(before, func() []cluster.Digest { return r.now(c) }))
	})
}

// takeMapAlone gives a node the maps of a view without the roster. A node that was away gets the same
// by asking other nodes which maps they hold.
func (n *Node) takeMapAlone(v rpc.LocalViewReply) (ack rpc.MapAck) {
	n.c.t.Helper()
	stranger, maps := n.thief(nil), rpc.MapDelivery{Maps: append(v.Chain, v.Map)}
	n.c.Await(Limit, func() error { return stranger.Call(n, rpc.Noded, rpc.MethodMapPut, "", maps, &ack) })
	if ack.Hash != v.Map.Hash() {
		n.c.t.Fatalf("%s holds map %s, not the delivered one", n.Short(), ack.Version)
	}
	return ack
}

// TestG7VoterHasMapWithoutRoster: a voter has missed a renewal, and its vote is needed. It has the newest
// map, but not the roster. It cannot fetch that if it knows none of the new keys.
func TestG7VoterHasMapWithoutRoster(t *testing.T) {
	suite.Require(t, suite.Slow)
	for what, r := range everyRenewal {
		t.Run(what, func(t *testing.T) {
			suite.KeepInCI(t, what == "authority")
			Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
				master, away, third := c.Master(), c.Node(2), c.Node(3)
				away.Crash()
				r.change.ID = opcode.ClusterRenewCrypto
				c.Must(r.change)
				last, err := master.View()
				c.must(err)
				master.Crash()
				startMasterd := third.StopMasterd() // it would deliver the roster with the map

				away.Start()
				if ack := away.takeMapAlone(last); r.change.NewCA && len(ack.Missing) == 0 {
					t.Fatal("the voter has the roster: the test shows nothing")
				}
				startMasterd()
				c.Settle()

				master.Start()
				c.Settle()
				c.Await(Limit, func() error { return r.whole(c) })
			})
		})
	}
}

// TestG7OnlyNormalNodesHaveRoster: one voter has missed a renewal of the authority, and the master dies
// before its last roster has reached the other one. That voter must fetch the roster from a normal node,
// or it cannot deliver the new authority to the first one.
func TestG7OnlyNormalNodesHaveRoster(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{}, func(t *testing.T, c *Cluster) {
		master, away, third := c.Master(), c.Node(2), c.Node(3)
		away.Crash()
		c.Must(Change{ID: opcode.ClusterRenewCrypto, NewCA: true})
		disk := paths.Layout{Root: third.Backup("old")}
		c.Must(Change{ID: opcode.NodeSetParams, Node: string(c.Node(5).Name), Drained: new(true)})
		last, err := master.View()
		c.must(err)
		master.Crash()
		third.Crash()
		c.must(os.RemoveAll(third.at.MapDir())) // only its masterd has seen the last change
		c.must(copyTree(disk.MapDir(), third.at.MapDir()))

		third.Start()
		if ack := third.takeMapAlone(last); len(ack.Missing) == 0 {
			t.Fatal("the voter has the roster: the test shows nothing")
		}
		away.Start()
		c.Settle()
	})
}

// signed returns the signing keys of the map.
func (c *Cluster) signed() (keys []cluster.Digest) {
	c.t.Helper()
	st, err := c.State()
	c.must(err)
	for _, n := range st.Candidates() {
		keys = append(keys, cluster.DigestOf(n.Keys.Signing))
	}
	return keys
}

// TestSigningRenewalMissed: candidates that were down while signing keys were replaced are marked.
// After their return they get new keys, also from another master, and also if they are not a
// majority.
func TestSigningRenewalMissed(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{Pool: 5}, func(t *testing.T, c *Cluster) {
		before := c.signed()
		away := c.Nodes[3:]
		for _, n := range away {
			n.Crash()
		}
		c.Must(Change{ID: opcode.ClusterRenewCrypto, NewSigning: true})
		st, err := c.State()
		c.must(err)
		for i, n := range c.Nodes {
			key := st.Node(n.ID).Keys
			if marked := key.RenewSigning; marked != (i > 2) || slices.Contains(before, cluster.DigestOf(key.Signing)) != marked {
				t.Errorf("%s: marked: %t", n.Short(), marked)
			}
		}
		for _, n := range away {
			n.Start()
		}
		c.Master().Restart()
		c.Settle()
		c.Await(Limit, func() error { return errors.Join(c.oneSigningKey(), c.none(before, c.signed)) })
	})
}

// TestSSHRenewalMissed: a candidate was down during a renewal. Its old SSH key opens nothing, and
// it gets a new one.
func TestSSHRenewalMissed(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		before, away := c.sshKeys(), c.others(1)[0]
		away.Crash()
		c.Must(Change{ID: opcode.ClusterRenewCrypto, NewSSH: true})
		c.must(c.none(before, c.sshKeys))
		away.Start()
		c.Settle()
		c.Await(Limit, func() error {
			if n := len(c.sshKeys()); n != 3 {
				return fmt.Errorf("the map lists %d SSH keys", n)
			}
			return c.none(before, c.sshKeys)
		})
	})
}

// TestAuthorityMissed: a candidate was off while the authority was replaced, and for longer than
// the cluster waits for it. It can be added again.
func TestAuthorityMissed(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		away := c.other()
		away.Stop()
		c.Must(Change{ID: opcode.ClusterRenewCrypto, NewCA: true})
		c.off(jobs.RenewLimit + day)
		c.Settle()
		c.Await(10*time.Minute, c.renewedDue)
		if st, err := c.State(); err != nil || len(st.CA.Old) > 0 {
			t.Errorf("the former authority is still trusted, %v", err)
		}
		c.readd(away)
	})
}

// TestOfflineNodeMissedRenewal: an offline node returns with a disk from before a renewal, and is set
// online at once. The pool has room, so the node must accept the master's order to create keys. If
// its disk was restored, the master remembers that it has confirmed the newest map.
func TestOfflineNodeMissedRenewal(t *testing.T) {
	suite.Require(t, suite.Slow)
	for what, r := range everyRenewal {
		for how, isDown := range map[string]bool{"down": true, "restored": false} {
			t.Run(what+"/"+how, func(t *testing.T) {
				suite.KeepInCI(t, what == "all" || what == "authority")
				Run(t, 4, Options{Pool: 4}, func(t *testing.T, c *Cluster) {
					n := c.Node(4)
					c.Must(Offline(n, true))
					c.Await(Limit, n.clean)
					disk := n.Backup("old")
					if isDown {
						n.Crash()
					}
					change := r.change
					change.ID = opcode.ClusterRenewCrypto
					c.Must(change)
					c.Settle()
					if !isDown {
						n.Crash()
						n.PutBack(disk)
					}
					n.Start()
					c.Must(Offline(n, false))
					c.Settle()
					st, err := c.State()
					c.must(err)
					if got := len(st.Candidates()); got != len(c.Nodes) {
						t.Errorf("%d nodes are candidates, want all", got)
					}
				})
			})
		}
	}
}

// TestG4OfflineNodeRestored: an offline node returns with a disk from before a renewal, while the
// master remembers that it has confirmed a later map. It drops the key of a demoted node, also if the
// demotion preceded its return and no map follows.
func TestG4OfflineNodeRestored(t *testing.T) {
	suite.Require(t, suite.Slow)
	for what, r := range everyRenewal {
		for order, isDemotedFirst := range map[string]bool{"demoted first": true, "restored first": false} {
			t.Run(what+"/"+order, func(t *testing.T) {
				suite.KeepInCI(t, what == "all")
				Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
					n, demotion := c.Node(4), Candidate(c.other(), false)
					c.Must(Offline(n, true))
					c.Settle()
					disk := n.Backup("old")
					change := r.change
					change.ID = opcode.ClusterRenewCrypto
					c.Must(change)
					if isDemotedFirst {
						c.Must(demotion)
					}
					c.Settle()
					c.Pass(10 * time.Second) // the master has stopped asking about the revocations
					n.Crash()
					n.PutBack(disk)
					n.Start()
					limit := 35 * time.Second
					if !isDemotedFirst {
						c.Must(demotion)
						limit = time.Second
					}
					c.Await(limit, func() error { return n.compareRootKeys(c.Master()) })
				})
			})
		}
	}
}

// compareRootKeys returns nil if both nodes authorize the same SSH keys for root.
func (n *Node) compareRootKeys(other *Node) error {
	got, err := n.Authorized()
	want, otherErr := other.Authorized()
	if err := errors.Join(err, otherErr); err != nil {
		return err
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("%s authorizes %x, want %x", n.Short(), got, want)
	}
	return nil
}
