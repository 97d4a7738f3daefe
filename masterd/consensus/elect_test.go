package consensus

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// pauseLongest gives a server the longest pause, as after many elections that failed.
func (b *box) pauseLongest(ids ...raft.ServerID) {
	p := b.node.claims
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range ids {
		p.last[id] = pause{time.Now().Add(p.most), p.most}
	}
}

// requestVote asks for this voter's vote in the next term, with a log that is longer than any other.
func (b *box) requestVote(from raft.ServerID) error {
	next := b.node.Term() + 1
	m := &raft.RequestVoteRequest{RPCHeader: head(from), Term: next, LastLogIndex: 1 << 40, LastLogTerm: next, LeadershipTransfer: true}
	return b.tells(from, MessageRequestVote, m, nil)
}

func (b *box) requestPreVote(from raft.ServerID) error {
	return b.tells(from, MessageRequestPreVote, &raft.RequestPreVoteRequest{RPCHeader: head(from), Term: b.node.Term() + 1}, nil)
}

func (b *box) wantRefusal(when string, want VoteRefusal) {
	b.t.Helper()
	if got := b.node.VoteRefusal(); got != want {
		b.t.Errorf("%s: the refusal is %q, want %q", when, got, want)
	}
}

func passTime(d time.Duration) { time.Sleep(d) } // why-sleep: virtual time

// TestG11PausedVotersElect: all voters have the longest pause, and the only one with the whole log needs the
// vote of one with a slow disk. The third one is dead or hostile.
func TestG11PausedVotersElect(t *testing.T) {
	for name, disturb := range map[string]func(hostile raft.ServerID, a, b *box){
		"dead": func(raft.ServerID, *box, *box) {},
		"asks all the time": func(hostile raft.ServerID, a, b *box) {
			_ = a.requestVote(hostile) // most are refused
			_ = b.requestVote(hostile)
		},
		"asks during each election": func(hostile raft.ServerID, a, b *box) {
			if b.node.votes.writes.Load() > 0 {
				_ = a.requestVote(hostile) // most are refused
				_ = b.requestVote(hostile)
			}
		},
		"answers with later terms": func(hostile raft.ServerID, a, _ *box) {
			a.lan.claims.Store(a.node.Term() + 2)
			a.lan.mu.Lock()
			defer a.lan.mu.Unlock()
			a.lan.evil = hostile
		},
	} {
		t.Run(name, func(t *testing.T) {
			cluster3(t, func(t *testing.T, boxes []*box) {
				third, a, b := boxes[0], boxes[1], boxes[2]
				b.lan.cutOff(b.id, true)
				if _, err := third.joinToken(t.Context(), 4); err != nil {
					t.Fatal(err)
				}
				a.pauseLongest(third.id, b.id)
				b.pauseLongest(third.id, a.id)
				third.kill()
				b.disk.delay.Store(int64(time.Second))
				until(t, time.Minute, "the leader is forgotten", func() bool { return a.node.Leader() == "" && b.node.Leader() == "" })
				b.lan.cutOff(b.id, false)

				want := time.Minute
				if name != "dead" {
					want *= 2 // each disturbance may cost one attempt
				}
				longest, _ := gaps(want+time.Second, func() { disturb(third.id, a, b) }, a, b)
				b.disk.delay.Store(0)
				passTime(time.Second)
				if longest > want {
					t.Errorf("no leader for %v, want at most %v", longest, want)
				}
			})
		})
	}
}

// TestG3PauseOutlastsOutage: a pause that was shortened has its whole length once there is a leader.
func TestG3PauseOutlastsOutage(t *testing.T) {
	hostile3(t, Rules{Majority: true}, func(t *testing.T, a, b *box, hostile raft.ServerID) {
		a.pauseLongest(hostile)
		b.pauseLongest(hostile)
		a.lan.cutOff(a.id, true)
		passTime(5 * time.Minute)
		for _, voter := range []*box{a, b} {
			if err := voter.requestVote(hostile); err != nil {
				t.Fatalf("without a leader: got %v, want a vote", err)
			}
			passTime(twoElections)
			if voter.requestVote(hostile) == nil || voter.requestPreVote(hostile) == nil {
				t.Fatal("the next request is admitted, want a pause")
			}
			voter.wantRefusal("during the pause", RefusedPaused)
		}
		passTime(15 * time.Second)
		b.wantRefusal("after the shortened pause", "")

		a.lan.cutOff(a.id, false)
		leaderOf(t, a, b)
		for range 50 {
			passTime(10 * time.Second)
			if a.requestVote(hostile) == nil || b.requestVote(hostile) == nil {
				t.Fatal("with a leader the request is admitted, want a pause")
			}
			b.wantRefusal("with a leader", "")
		}
	})
}

// TestG3DistrustOutlastsOutage: the pause for a contradicting log is not shortened.
func TestG3DistrustOutlastsOutage(t *testing.T) {
	hostile3(t, Rules{Majority: true}, func(t *testing.T, a, b *box, hostile raft.ServerID) {
		a.kill()
		for _, wait := range []time.Duration{20, 40, 79} {
			b.node.distrustServer(hostile, errContradicts)
			passTime(wait * time.Second)
		}
		if b.requestVote(hostile) == nil {
			t.Error("the request is admitted, want a pause")
		}
		b.wantRefusal("during the pause", RefusedContradictingLog)
		passTime(time.Second)
		b.wantRefusal("after the pause", "")
	})
}

// TestG11WaitForMasterEnds: votes for a master that never wins do not prolong the wait for it.
func TestG11WaitForMasterEnds(t *testing.T) {
	hostile3(t, Rules{Majority: true, Master: true}, func(t *testing.T, master, b *box, third raft.ServerID) {
		b.lan.cutOff(master.id, true)
		for range 19 {
			passTime(30 * time.Second)
			_ = b.requestVote(master.id) // the answer is lost
		}
		if b.requestPreVote(third) == nil {
			t.Error("the request is admitted, want a wait for the master")
		}
		b.wantRefusal("during the wait", RefusedMasterStays)

		passTime(31 * time.Second)
		b.wantRefusal("after the wait", "")
		if err := b.requestVote(third); err != nil {
			t.Errorf("after the wait: got %v, want a vote", err)
		}
	})
}

// TestG11LeaderNeedsPausedVoter: a paused voter is in a later term, and the other follower stores nothing.
func TestG11LeaderNeedsPausedVoter(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		lead, hung, ahead := boxes[0], boxes[1], boxes[2]
		lead.pauseLongest(ahead.id)
		defer hung.disk.hang()()
		lead.node.Kick()
		passTime(time.Second)
		ahead.kill()
		if err := ahead.disk.SetUint64([]byte(keyTerm), lead.node.Term()+1); err != nil {
			t.Fatal(err)
		}
		ahead.start()

		next := lead.node.LastIndex() + 1
		lead.node.Kick()
		until(t, time.Minute, "an entry is committed", func() bool { return lead.node.findCommitIndex() >= next })
	})
}

// slowDisk reports a problem, and counts the writes of numbers that have begun.
type slowDisk struct{ *hangDisk }

func (slowDisk) Problem() string { return "too slow" }

func (d slowDisk) SetUint64(key []byte, v uint64) error {
	d.writes.Add(1)
	return d.hangDisk.SetUint64(key, v)
}

// TestLaterTermsQueueOneWrite: messages do not add to the load of a disk that is too slow.
func TestLaterTermsQueueOneWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := slowDisk{newHangDisk()}
		n := &Node{cfg: Config{Stable: disk, Timing: DefaultTiming}, raft: founded(t, newLAN()).node.raft}
		release := disk.hang()
		for range 12 {
			ctx, cancel := context.WithTimeout(t.Context(), messageTimeout)
			if n.checkTermStorable(ctx, n.Term()+1) == nil {
				t.Error("the term is admitted, want an error")
			}
			cancel()
		}
		if got := disk.writes.Load(); got != 1 {
			t.Errorf("%d writes wait, want 1", got)
		}

		release()
		synctest.Wait()
		if err := n.checkTermStorable(t.Context(), n.Term()+1); err != nil {
			t.Errorf("after the write: got %v, want no error", err)
		}
	})
}
