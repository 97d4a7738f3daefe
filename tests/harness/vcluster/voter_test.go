package vcluster

import (
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/masterd/consensus"
	"rolekey/masterd/opcode"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// twoElections is the longest time without a master that root on a voter may cause.
func (c *Cluster) twoElections() time.Duration {
	return 2 * (2*c.opts.Timing.Heartbeat + 2*c.opts.Timing.Election)
}

// reigns runs do every 400 ms. It returns the longest time without a master, and who was master.
func (c *Cluster) reigns(d time.Duration, do func()) (longest time.Duration, masters map[*Node]bool) {
	masters = map[*Node]bool{}
	began, last := time.Now(), time.Now()
	for time.Since(began) < d {
		do()
		for range 8 {
			c.Pass(50 * time.Millisecond)
			if m, err := c.one(); err == nil {
				masters[m], last = true, time.Now()
			}
			longest = max(longest, time.Since(last))
		}
	}
	return longest, masters
}

// TestG2HostileVoter: root on a voter uses every message of raft, with its own keys, and lies in
// every answer. With failover_by=master the master stays, and all others obey only it. Otherwise
// another voter may become master, but the rebel cannot keep the cluster without one.
func TestG2HostileVoter(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, by := range []cluster.FailoverBy{cluster.FailoverByMaster, cluster.FailoverByVoters} {
		t.Run(string(by), func(t *testing.T) {
			Run(t, 4, Options{Reach: cluster.ReachMaster}, func(t *testing.T, c *Cluster) {
				if by != cluster.FailoverByVoters { // the default
					c.Must(Change{ID: opcode.ClusterSetParams, FailoverBy: by})
				}
				master := c.Master()
				r := c.Rebel(c.other())
				for i, ahead := range []uint64{1, consensus.MaxTermJump / 2, math.MaxUint64} {
					r.ahead.Store(ahead)
					longest, masters := c.reigns(12*time.Second, func() { r.claims(ahead) })
					t.Logf("terms ahead by %d: %v without a master, %d masters", ahead, longest, len(masters))
					if longest > c.twoElections() {
						t.Errorf("terms ahead by %d: no master for %v", ahead, longest)
					}
					if by == cluster.FailoverByMaster && (len(masters) != 1 || !masters[master]) {
						t.Errorf("terms ahead by %d: another node is master", ahead)
					}
					now := c.Master()
					for _, to := range c.Up() {
						c.Refused("an order", r.order(to, rpc.Stamp{Version: c.stamp().Version, Term: r.term(1)}), cluster.CodeNotMaster)
					}
					c.Must(Candidate(c.Node(4), i%2 == 0)) // the cluster works all the time
					if by == cluster.FailoverByMaster && c.Master() != now {
						t.Error("the master has changed")
					}
				}
				r.leaves()
			})
		})
	}
}

// TestG3LyingVoter: while the master restarts, root on a voter wins the election by a lie about
// its log. It can be silent, but not replace what is committed.
func TestG3LyingVoter(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Reach: cluster.ReachMaster}, func(t *testing.T, c *Cluster) {
		master := c.Master()
		r := c.Rebel(c.other())
		honest := c.others(1)[0]
		c.Must(Candidate(c.Node(4), true))
		c.Must(Candidate(c.Node(4), false))
		head := c.stamp().Version
		master.Crash()
		won := c.within(10*time.Second, func() error {
			r.asks()
			term := r.term(1)
			a, err := r.tell(honest, consensus.MessageRequestVote, &raft.RequestVoteRequest{RPCHeader: headerOf(r.id), Term: term, LastLogIndex: 1 << 40, LastLogTerm: term}, nil)
			if err == nil && !a.Granted {
				err = errors.New("no vote")
			}
			if err == nil {
				err = r.replaces(honest, term)
			}
			return err
		})
		c.must(won)
		c.Await(Limit, func() error { return honest.audited(`"act":"log_refused"`) })
		master.Start()
		if longest, _ := c.reigns(3*c.twoElections(), func() {}); longest > c.twoElections() {
			t.Errorf("no master for %v", longest)
		}
		if now := c.stamp().Version; head.Newer(now) {
			t.Errorf("the map went from %s back to %s", head, now)
		}
		r.leaves()
	})
}

// replaces sends other entries than the committed ones. It returns an error if one was stored.
func (r *rebel) replaces(to *Node, term uint64) error {
	var s rpc.SeenReply
	if err := r.Call(to, rpc.Masterd, rpc.MethodSeen, r.n.ID.String(), nil, &s); err != nil {
		return err
	}
	a := raft.AppendEntriesRequest{RPCHeader: headerOf(r.id), Term: term, PrevLogEntry: s.Last - 3, PrevLogTerm: term}
	a.Entries = []*raft.Log{{Index: s.Last - 2, Term: term}}
	if _, err := r.tell(to, consensus.MessageAppendEntries, &a, nil); err == nil {
		return fmt.Errorf("%s stored another entry %d", to.Short(), s.Last-2)
	}
	return nil
}
