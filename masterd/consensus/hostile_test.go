package consensus

import (
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/tests/harness/suite"
)

// hostile3 runs f with two voters and a third one that only f speaks for.
func hostile3(t *testing.T, rules Rules, f func(t *testing.T, lead, b *box, hostile raft.ServerID)) {
	t.Helper()
	cluster3(t, func(t *testing.T, boxes []*box) {
		lead, b, third := boxes[0], boxes[1], boxes[2]
		lead.lan.rules.Store(&rules)
		lead.lan.master.Store(lead.id)
		third.kill()
		time.Sleep(5 * time.Second) // why-sleep: virtual time
		f(t, lead, b, third.id)
	})
}

// gaps returns the longest time without a leader, and the number of changes of the leader, while
// do runs every 50 ms. do has its own goroutine, because a leader may take a second to refuse a request.
func gaps(d time.Duration, do func(), boxes ...*box) (longest time.Duration, changes int) {
	last, began := boxes[0], time.Now()
	since := time.Now()
	var caller sync.WaitGroup
	defer caller.Wait()
	caller.Go(func() {
		for time.Since(began) < d {
			do()
			time.Sleep(50 * time.Millisecond) // why-sleep: virtual time
		}
	})
	for time.Since(began) < d {
		time.Sleep(50 * time.Millisecond) // why-sleep: virtual time
		for _, b := range boxes {
			if b.node.Leads() {
				if b != last {
					changes++
					for _, voter := range boxes {
						voter.node.RecordNewLeader(b.id) // as masterd does when the new master's map arrives
					}
				}
				last, since = b, time.Now()
			}
		}
		longest = max(longest, time.Since(since))
	}
	return longest, changes
}

// TestG3NoLeaderWithoutMajority: root on a voter claims to lead. Nobody follows, and no term is
// raised.
func TestG3NoLeaderWithoutMajority(t *testing.T) {
	hostile3(t, Rules{Majority: true}, func(t *testing.T, lead, b *box, hostile raft.ServerID) {
		term := lead.node.Term()
		for _, ahead := range []uint64{0, 1, 2, 1000, MaxTermJump} {
			for _, to := range []*box{lead, b} {
				for name, m := range map[string]any{
					"a heartbeat": &raft.AppendEntriesRequest{RPCHeader: head(hostile), Term: term + ahead},
					"entries":     &raft.AppendEntriesRequest{RPCHeader: head(hostile), Term: term + ahead, Entries: []*raft.Log{{Index: 1, Term: 1}}},
				} {
					if to.tells(hostile, MessageAppendEntries, m, nil) == nil {
						t.Errorf("%s of term %d is taken in term %d", name, term+ahead, term)
					}
				}
				m := &raft.InstallSnapshotRequest{RPCHeader: head(hostile), Term: term + ahead, LastLogIndex: 1, SnapshotVersion: 1, Configuration: someConfiguration(), Size: 1}
				if to.tells(hostile, MessageRawSnapshot, m, []byte("x")) == nil {
					t.Errorf("a snapshot of term %d is taken in term %d", term+ahead, term)
				}
				if to.tells(hostile, MessageTimeoutNow, &raft.TimeoutNowRequest{RPCHeader: head(hostile)}, nil) == nil {
					t.Error("it may order an election")
				}
			}
		}
		if !lead.node.Leads() || b.node.Leader() != lead.id || lead.node.Term() != term || b.node.Term() != term {
			t.Errorf("the terms went from %d to %d and %d", term, lead.node.Term(), b.node.Term())
		}
	})
}

// twoElections is the longest time without a leader that a hostile voter may cause.
const twoElections = 8 * time.Second

// TestG3VotesAreRationed: root on a voter asks for votes all the time. It can end a leader's
// office sometimes, but not keep the others without a leader. If only the master hands over, it
// has no effect at all.
func TestG3VotesAreRationed(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, rules := range []Rules{{Majority: true}, {Majority: true, Master: true}} {
		for _, transfer := range []bool{true, false} {
			hostile3(t, rules, func(t *testing.T, lead, b *box, hostile raft.ServerID) {
				term := lead.node.Term()
				ask := func() {
					for _, to := range []*box{lead, b} {
						next := max(lead.node.Term(), b.node.Term()) + 1
						m := &raft.RequestVoteRequest{RPCHeader: head(hostile), Term: next, LastLogIndex: 1 << 40, LastLogTerm: next, LeadershipTransfer: transfer}
						_ = to.tells(hostile, MessageRequestVote, m, nil) // most are refused
					}
				}
				longest, changes := gaps(10*time.Minute, ask, lead, b)
				t.Logf("%+v, transfer %v: %v without a leader, %d changes, %d terms", rules, transfer, longest, changes, lead.node.Term()-term)
				if longest > twoElections {
					t.Errorf("%+v, transfer %v: no leader for %v", rules, transfer, longest)
				}
				if now := lead.node.Term(); now > term+60 || rules.Master && now != term {
					t.Errorf("%+v, transfer %v: the term went from %d to %d", rules, transfer, term, now)
				}
			})
		}
	}
}

// TestG3VoterCannotUseLeadersAddress: raft considers a vote request in spite of a leader if the request
// carries that leader's address, in the header or in the field that older protocols use.
func TestG3VoterCannotUseLeadersAddress(t *testing.T) {
	for _, inHeader := range []bool{true, false} {
		hostile3(t, Rules{Majority: true, Master: true}, func(t *testing.T, lead, b *box, hostile raft.ServerID) {
			term := lead.node.Term()
			m := &raft.RequestVoteRequest{RPCHeader: head(hostile), Term: term + 1, LastLogIndex: 1 << 40, LastLogTerm: term}
			//lint:ignore SA1019 raft still reads this field, so a hostile voter can use it.
			m.Addr, m.Candidate = nil, []byte(lead.id)
			if inHeader {
				m.Addr = []byte(lead.id)
			}

			err := b.tells(hostile, MessageRequestVote, m, nil)
			if cluster.CodeOf(err) != cluster.CodeIdentityMismatch || b.node.Term() != term {
				t.Errorf("in the header: %t: got %v and term %d, want a refusal and term %d", inHeader, err, b.node.Term(), term)
			}
		})
	}
}

// TestG3MasterStaysAfterLongOffice: the time in office does not count as time without a leader, after
// which any voter may be elected.
func TestG3MasterStaysAfterLongOffice(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		lead, term := boxes[0], boxes[0].node.Term()
		lead.lan.rules.Store(&Rules{Majority: true, Master: true})
		lead.lan.master.Store(lead.id)
		time.Sleep((masterWait + 1) * DefaultTiming.Election) // why-sleep: virtual time
		if err := boxes[2].node.AskLeader(t.Context(), lead.id); cluster.CodeOf(err) != cluster.CodeConflict {
			t.Errorf("the request is not refused: %v", err)
		}
		time.Sleep(twoElections) // why-sleep: virtual time
		if !lead.node.Leads() || lead.node.Term() != term {
			t.Errorf("%s leads in term %d, want %s in term %d", lead.node.Leader(), lead.node.Term(), lead.id, term)
		}
	})
}

// TestG3MasterStaysWhateverTheTerm: if only the master hands over, a voter cannot make it do so with a
// request for a past, the current or a later term.
func TestG3MasterStaysWhateverTheTerm(t *testing.T) {
	for _, ahead := range []int{-1, 0, 1, 2} {
		cluster3(t, func(t *testing.T, boxes []*box) {
			lead, hostile, term := boxes[0], boxes[2].id, boxes[0].node.Term()
			lead.lan.rules.Store(&Rules{Majority: true, Master: true})
			lead.lan.master.Store(lead.id)
			request := &raft.RequestVoteRequest{RPCHeader: head(hostile), Term: uint64(int(term) + ahead), LeadershipTransfer: true}
			if err := lead.tells(hostile, MessageRequestVote, request, nil); ahead > 0 && cluster.CodeOf(err) != cluster.CodeConflict {
				t.Errorf("the request for term %d is not refused in term %d: %v", request.Term, term, err)
			}
			time.Sleep(twoElections) // why-sleep: virtual time
			if !lead.node.Leads() || lead.node.Term() != term {
				t.Errorf("after a request for term %d, %s leads in term %d; want %s in term %d",
					request.Term, lead.node.Leader(), lead.node.Term(), lead.id, term)
			}
		})
	}
}

// TestG3AnswersAreRationed: root on a voter answers every message with a higher term.
func TestG3AnswersAreRationed(t *testing.T) {
	for _, rules := range []Rules{{Majority: true}, {Majority: true, Master: true}} {
		hostile3(t, rules, func(t *testing.T, lead, b *box, hostile raft.ServerID) {
			term := lead.node.Term()
			l := lead.lan
			l.mu.Lock()
			l.evil = hostile
			l.mu.Unlock()
			longest, changes := gaps(10*time.Minute, func() { l.claims.Store(max(lead.node.Term(), b.node.Term()) + 1) }, lead, b)
			t.Logf("%+v: %v without a leader, %d changes, %d terms", rules, longest, changes, lead.node.Term()-term)
			if longest > time.Second || changes > 0 || lead.node.Term() > term+60 {
				t.Errorf("%+v: no leader for %v, %d changes, and the term went from %d to %d", rules, longest, changes, term, lead.node.Term())
			}
			if l.lied.Load() == 0 {
				t.Error("it was not asked")
			}
		})
	}
}

// TestVoterAheadReturns: an honest voter that was cut off may be in a later term. The leader
// follows it there, and stays in office.
func TestVoterAheadReturns(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		lead, third := boxes[0], boxes[2]
		for _, ahead := range []uint64{1, 50} {
			third.kill()
			if err := third.disk.SetUint64([]byte(keyTerm), lead.node.Term()+ahead); err != nil {
				t.Fatal(err)
			}
			third.start()
			until(t, 5*time.Second, "it follows", func() bool { return third.node.Leader() == lead.id })
			if !lead.node.Leads() {
				t.Error("another server leads")
			}
			time.Sleep(time.Minute) // why-sleep: virtual time
		}
	})
}

// TestSupported: a majority of one group is enough.
func TestSupported(t *testing.T) {
	by := func(ids ...raft.ServerID) map[raft.ServerID]bool {
		m := map[raft.ServerID]bool{}
		for _, id := range ids {
			m[id] = true
		}
		return m
	}
	three, others := []raft.ServerID{"a", "b", "c"}, []raft.ServerID{"d", "e"}
	for _, c := range []struct {
		groups [][]raft.ServerID
		by     map[raft.ServerID]bool
		want   bool
	}{
		{nil, by("a"), false},
		{[][]raft.ServerID{{}}, by("a"), false},
		{[][]raft.ServerID{{"a"}}, by("a"), true},
		{[][]raft.ServerID{three}, by("a"), false},
		{[][]raft.ServerID{three}, by("a", "c"), true},
		{[][]raft.ServerID{three}, by("a", "d", "e"), false},
		{[][]raft.ServerID{others}, by("d"), false},
		{[][]raft.ServerID{three, others}, by("a", "d"), false},
		{[][]raft.ServerID{three, others}, by("d", "e"), true},
	} {
		if got := hasMajority(c.groups, c.by); got != c.want {
			t.Errorf("voters %v, supporters %v: %v", c.groups, c.by, got)
		}
	}
}
