package vcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/consensus"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// evict does the same as gnt-cluster evict on the node.
func (n *Node) evict(target *Node, undo bool) {
	n.c.t.Helper()
	var r rpc.EvictReply
	err := n.local.Do(n.c.t.Context(), "POST", rpc.LocalEvict, rpc.EvictRequest{Node: string(target.Name), Undo: undo}, &r)
	n.c.must(err)
	if !r.Changed || r.Problem != "" || undo != (len(r.Evicted) == 0) {
		n.c.t.Fatalf("%s: evict %s: %+v", n.Short(), target.Short(), r)
	}
}

// usurperMaster replaces the master's daemons and has its keys. It continues the heartbeats, and
// answers every voter that it leads, so all voters accept it as the leader forever. It has them
// sign beacons, so all nodes obey it.
type usurperMaster struct {
	*Loot
	n      *Node
	id     raft.ServerID
	cancel context.CancelFunc
	done   sync.WaitGroup
	silent func() // ends the server that answers the voters

	term    uint64
	mu      sync.Mutex
	beacons error // why the last beacon failed
}

// Usurp replaces the master's daemons, and returns when all nodes obey it.
func (c *Cluster) Usurp() *usurperMaster {
	c.t.Helper()
	u := &usurperMaster{n: c.Master()}
	u.Loot, u.id = u.n.Steal(), consensus.ServerID(u.n.ID, 1)
	var seen rpc.SeenReply
	c.must(u.Call(u.n, rpc.Masterd, rpc.MethodSeen, u.n.ID.String(), nil, &seen))
	u.term = seen.Now
	v, err := u.n.View()
	c.must(err)
	c.Partition(u.n) // a firewall hides the gap, else the voters would elect another master at once
	u.silent = u.n.lies(rpc.SeenReply{Leads: new(true), Led: true})
	c.Heal()
	ctx, cancel := context.WithCancel(context.Background())
	u.cancel = cancel
	c.t.Cleanup(u.End)
	u.done.Go(func() { u.each(ctx, 100*time.Millisecond, func() { u.heartbeat(ctx) }) })
	u.done.Go(func() { u.each(ctx, c.opts.Lease/4, func() { u.beacon(ctx, v.Map) }) })
	return u
}

func (u *usurperMaster) each(ctx context.Context, every time.Duration, do func()) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for ctx.Err() == nil {
		do()
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// End stops the attack, and leaves the machine off.
func (u *usurperMaster) End() {
	u.cancel()
	u.done.Wait()
	u.silent()
}

func (u *usurperMaster) others(do func(to *Node)) {
	var all sync.WaitGroup
	for _, to := range u.n.c.Nodes {
		if to != u.n && to.Up() {
			all.Go(func() { do(to) })
		}
	}
	all.Wait()
}

func (u *usurperMaster) raft(to *Node, message string, m any) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	body, err := json.Marshal(map[string]any{"message": m})
	u.n.c.must(err)
	return u.CallWith(ctx, to, rpc.Masterd, rpc.MethodRaft, message, json.RawMessage(body), nil)
}

func (u *usurperMaster) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(u.id), Addr: []byte(u.id)}
}

func (u *usurperMaster) heartbeat(context.Context) {
	u.others(func(to *Node) {
		_ = u.raft(to, consensus.MessageAppendEntries, &raft.AppendEntriesRequest{RPCHeader: u.header(), Term: u.term}) // errors do not matter to the attacker
	})
}

// beacon lets the voters sign a beacon for the current map, and sends it.
func (u *usurperMaster) beacon(ctx context.Context, held candmap.Envelope) {
	m, err := candmap.DecodeMap(held.Payload)
	u.n.c.must(err)
	env := u.Loot.beacon(held.Payload, m.At(), held.Hash(), time.Now())
	req := rpc.SignRequest{PayloadType: candmap.BeaconType, Version: m.At(), Hash: held.Hash(), Payload: env.Payload, Term: u.term}
	var mu sync.Mutex
	var errs []error
	u.others(func(to *Node) {
		if e := entryOf(m, to.ID); e == nil || !e.Voter {
			return
		}
		var reply rpc.SignReply
		err := u.CallWith(ctx, to, rpc.Masterd, rpc.MethodSign, "", req, &reply)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", to.Short(), err))
			return
		}
		env = candmap.Merge(env, reply.Signature)
	})
	u.others(func(to *Node) {
		if err := u.CallWith(ctx, to, rpc.Noded, rpc.MethodBeaconPut, "", env, nil); err != nil {
			mu.Lock()
			defer mu.Unlock()
			errs = append(errs, fmt.Errorf("%s: %w", to.Short(), err))
		}
	})
	u.mu.Lock()
	defer u.mu.Unlock()
	u.beacons = errors.Join(errs...)
}

func (u *usurperMaster) rules() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.beacons
}

// refused checks that no call of the usurper has an effect.
func (u *usurperMaster) refused(c *Cluster) {
	c.t.Helper()
	v, err := c.Master().View()
	c.must(err)
	m, err := candmap.DecodeMap(v.Map.Payload)
	c.must(err)
	forged := u.forge(v.Map.Payload, m.Master)
	beacon := u.Loot.beacon(v.Map.Payload, m.At(), v.Map.Hash(), time.Now())
	stamp := rpc.Stamp{Version: m.At(), Term: u.term + 9}
	u.others(func(to *Node) {
		c.Refused("an order of the evicted master", u.order(to, stamp), cluster.CodeNotInMap)
		c.Refused("a map of it", u.Call(to, rpc.Noded, rpc.MethodMapPut, "", rpc.MapDelivery{Maps: []candmap.Envelope{forged}}, nil), cluster.CodeBadSignature)
		c.Refused("a beacon of it", u.Call(to, rpc.Noded, rpc.MethodBeaconPut, "", beacon, nil), cluster.CodeBadSignature)
		if m := entryOf(m, to.ID); m == nil {
			return
		}
		req := rpc.SignRequest{PayloadType: candmap.BeaconType, Version: m.At(), Hash: v.Map.Hash(), Payload: beacon.Payload, Term: u.term}
		c.Refused("a request to sign", u.Call(to, rpc.Masterd, rpc.MethodSign, "", req, nil), cluster.CodeNotInMap)
		c.Refused("a heartbeat", u.raft(to, consensus.MessageAppendEntries, &raft.AppendEntriesRequest{RPCHeader: u.header(), Term: u.term + 1}), cluster.CodeNotInMap)
	})
}

// deposeWithin is the time limit for the election of another master and for its start.
const deposeWithin = 8 * time.Second

// TestG3EvictHostileMaster: a hostile master that continues its heartbeats rules until a majority
// of the voters evicts it.
func TestG3EvictHostileMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, s := range []struct {
		voters, evict int
	}{{3, 2}, {5, 3}, {5, 4}} {
		t.Run(fmt.Sprintf("%d of %d", s.evict, s.voters), func(t *testing.T) {
			suite.KeepInCI(t, s.evict < 4)
			Run(t, s.voters+1, Options{Pool: s.voters, Reach: cluster.ReachMaster}, func(t *testing.T, c *Cluster) {
				u := c.Usurp()
				normal := c.Node(s.voters + 1)
				c.Pass(3 * c.opts.Lease)
				if n := len(c.Masters()); n != 0 {
					t.Fatalf("%d masters in office under the usurper", n)
				}
				c.must(u.rules())
				c.must(u.order(normal, u.stamp(normal)))
				for _, n := range c.Nodes[:s.voters] {
					if n != u.n && s.evict > 0 {
						n.evict(u.n, false)
						s.evict--
						if s.evict > 0 {
							c.Pass(time.Second) // an administrator cannot type on two nodes at the same time
						}
					}
				}
				c.Await(deposeWithin, func() error { _, err := c.one(); return err })
				c.Must(Offline(u.n, true))
				c.Settle()
				u.refused(c)
				for _, n := range c.Up() {
					if list, err := n.evicted(); err != nil || len(list) > 0 {
						t.Errorf("%s still refuses %v, which is no candidate any more: %v", n.Short(), list, err)
					}
				}
				u.End()
			})
		})
	}
}

// stamp returns a stamp that the node accepts.
func (u *usurperMaster) stamp(to *Node) rpc.Stamp {
	v, err := to.View()
	u.n.c.must(err)
	m, err := candmap.DecodeMap(v.Map.Payload)
	u.n.c.must(err)
	return rpc.Stamp{Version: m.At(), Term: u.term}
}

// TestEvictionByMinority: an eviction by one voter does no harm. That voter just does not take
// part.
func TestEvictionByMinority(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		master, alone := c.Master(), c.other()
		alone.evict(master, false)
		for round := range 4 {
			c.Must(Candidate(c.Node(4), round%2 == 0))
			c.Pass(c.opts.Lease)
			if c.Master() != master {
				t.Fatal("one voter has deposed the master")
			}
			c.must(c.Check())
			if round == 1 {
				alone.Restart()
			}
		}
		if refused, err := alone.refuses(master.ID); err != nil || !refused {
			t.Fatalf("the eviction has not survived a restart: %v", err)
		}
		c.Refused("a call of the evicted one", master.Steal().State(alone), cluster.CodeEvicted)
		alone.evict(master, true)
		c.Settle()
		c.Await(Limit, func() error { // it follows the master again, and can become master
			_, err := alone.failover("")
			return err
		})
		if c.Master() != alone {
			t.Fatal("the voter does not lead")
		}
	})
}

// TestEvictHonestMaster deposes a master that works correctly. It is restarted, and at the end it
// is a candidate again.
func TestEvictHonestMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		old := c.Master()
		for _, n := range c.Nodes[:3] {
			if n != old {
				n.evict(old, false)
			}
		}
		c.Await(deposeWithin, func() error {
			m, err := c.one()
			if err == nil && m == old {
				err = errors.New("the old master is still in office")
			}
			return err
		})
		old.Restart()
		c.Pass(10 * time.Second)
		now := c.Master()
		if now == old {
			t.Fatal("the evicted node is master again")
		}
		status, err := readJSON[wire.Status](now, "/2/status")
		c.must(err)
		for _, found := range []finding.List{status.Findings, c.Do(Change{ID: opcode.ClusterVerify}).Findings} {
			remedy := "gnt-node modify --offline=yes --auto-promote " + string(old.Name)
			if f := found.SelectCode("evicted", "masterd-down"); len(f) != 1 || f[0].Remedies[0].Command != remedy {
				t.Errorf("the findings are %+v", found)
			}
		}
		c.Must(Candidate(c.Node(4), true))
		c.Must(Offline(old, true))
		c.Settle()
		c.Must(Offline(old, false))
		c.Must(Candidate(old, true))
		c.Settle()
	})
}

// TestG7EvictDisturbed restarts the evicting nodes at once, and evicts a master that died in the
// middle of a change. Its committed change is completed, although it mentions the evicted node.
func TestG7EvictDisturbed(t *testing.T) {
	suite.Require(t, suite.Slow)
	for k := range 12 {
		if !every && k%4 != 1 {
			continue
		}
		t.Run(fmt.Sprint(k), func(t *testing.T) {
			Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
				old := c.Master()
				_, err := c.SubmitTo(old, Candidate(c.Node(4), true))
				c.must(err)
				c.Pass(time.Duration(k) * step)
				old.Crash()
				for _, n := range c.Nodes[:3] {
					if n != old {
						n.evict(old, false)
						n.Restart()
					}
				}
				c.Await(Limit, func() error { _, err := c.one(); return err })
				old.Start()
				c.Pass(5 * time.Second)
				c.Must(Offline(old, true))
				c.Settle()
				c.Must(Offline(old, false))
			})
		})
	}
}
