package consensus

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestKilledLeaderIsReplacedSoon kills the leader several times. Each killed server
// returns as a follower.
func TestKilledLeaderIsReplacedSoon(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		for round := range 40 {
			old := leaderOf(t, boxes...)
			var rest []*box
			for _, b := range boxes {
				if b != old {
					rest = append(rest, b)
				}
			}
			term := old.node.Term()
			old.kill()
			began := time.Now()
			next := leaderOf(t, rest...)
			if took := time.Since(began); took > 700*time.Millisecond {
				t.Errorf("round %d: the next leader took %v", round, took)
			}
			if now := next.node.Term(); now > term+2 {
				t.Errorf("round %d: the term went from %d to %d", round, term, now)
			}
			old.start()
			until(t, 10*time.Second, "all are up to date", func() bool {
				return old.node.Leader() == next.id && old.node.LastIndex() == next.node.LastIndex()
			})
		}
	})
}

// TestLeaderOfAllIsReplacedSoon kills a leader for which every voter voted.
func TestLeaderOfAllIsReplacedSoon(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		if err := boxes[0].node.Transfer(t.Context(), boxes[2].id); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second) // why-sleep: virtual time
		if !boxes[2].node.Leads() {
			t.Fatal("the leader did not hand over")
		}
		boxes[2].kill()
		began := time.Now()
		leaderOf(t, boxes[:2]...)
		if took := time.Since(began); took > 300*time.Millisecond {
			t.Errorf("the next leader took %v", took)
		}
	})
}

// TestBusyLeaderStays: messages of a leader on a busy machine may take more than a second.
// Work that calls Calm waits until the machine is less busy.
func TestBusyLeaderStays(t *testing.T) {
	// An idle leader sends a message every 2 * Commit or sooner, and an answer must follow before
	// its lease ends.
	const late = 1100 * time.Millisecond
	if late+2*DefaultTiming.Commit >= DefaultTiming.LeaderLease {
		t.Fatalf("no leader can stay if messages take %v", late)
	}
	cluster3(t, func(t *testing.T, boxes []*box) {
		l := boxes[0].lan
		lead := leaderOf(t, boxes...)
		term := lead.node.Term()
		for range 5 {
			l.slow.Store(int64(late))
			until(t, 10*time.Second, "the strain shows", func() bool { return lead.node.measureQuorumAge() > time.Second })
			time.Sleep(10 * time.Second) // why-sleep: virtual time
			l.slow.Store(0)
			lead.node.Calm(t.Context())
			if s := lead.node.measureQuorumAge(); s > DefaultTiming.LeaderLease/3 {
				t.Errorf("calm with a strain of %v", s)
			}
			time.Sleep(5 * time.Second) // why-sleep: virtual time
		}
		if !lead.node.Leads() || lead.node.Term() != term {
			t.Errorf("the term went from %d to %d", term, lead.node.Term())
		}
	})
}

// TestCutOffVotersTakeOneTerm: a firewall refuses the voters' connections, which looks as
// if the leader had ended. They must not raise the term again and again.
func TestCutOffVotersTakeOneTerm(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		l := boxes[0].lan
		lead := leaderOf(t, boxes...)
		term := lead.node.Term()
		alone := boxes[1]
		if alone == lead {
			alone = boxes[2]
		}
		l.rejects.Store(true)
		l.cutOff(alone.id, true)
		time.Sleep(time.Minute) // why-sleep: virtual time
		if now := alone.node.Term(); now > term+1 {
			t.Errorf("alone it went from term %d to %d", term, now)
		}
		l.cutOff(alone.id, false)
		until(t, 20*time.Second, "it follows", func() bool { return alone.node.Leader() != "" })
	})
}

// TestIdleLeaderIsQuiet: an idle leader sends few messages, because each costs every
// voter processor time.
func TestIdleLeaderIsQuiet(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		leaderOf(t, boxes...)
		time.Sleep(10 * time.Second) // why-sleep: virtual time
		l := boxes[0].lan
		before := l.count(MessageAppendEntries)
		time.Sleep(time.Minute) // why-sleep: virtual time
		if each := float64(l.count(MessageAppendEntries)-before) / 60 / 2; each > 3.5 {
			t.Errorf("a follower gets %.1f messages a second", each)
		}
	})
}

// TestHandoverIsLeftAlone: a master's connections end for many reasons. If it hands its
// office over at that moment, the third voter must not start an election.
func TestHandoverIsLeftAlone(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		l := boxes[0].lan
		l.slow.Store(int64(2 * time.Millisecond))
		for round := range 60 {
			old, next := boxes[round%3], boxes[(round+1)%3]
			term := old.node.Term()
			l.hangUp(old.id)
			time.Sleep(time.Duration(round) * time.Millisecond) // why-sleep: virtual time
			if err := old.node.Transfer(t.Context(), next.id); err != nil {
				t.Fatal(err)
			}
			time.Sleep(3 * time.Second) // why-sleep: virtual time
			if now := next.node.Term(); !next.node.Leads() || now != term+1 {
				t.Fatalf("round %d: leads: %v, and the term went from %d to %d", round, next.node.Leads(), term, now)
			}
		}
	})
}

// TestHandoverWithSlowDisksIsLeftAlone: terms and votes take time to store, so the third voter checks
// the old leader while the handover is at any of its steps.
func TestHandoverWithSlowDisksIsLeftAlone(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		l, random := boxes[0].lan, rand.New(rand.NewPCG(1, 1))
		drawDelay := func(limit time.Duration) int64 { return random.Int64N(int64(limit)) }
		for round := range 300 {
			old, next := boxes[round%3], boxes[(round+1)%3]
			term := old.node.Term()
			l.slow.Store(drawDelay(10 * time.Millisecond))
			for _, b := range boxes {
				b.disk.delay.Store(drawDelay(10 * time.Millisecond))
			}
			l.hangUp(old.id)
			time.Sleep(time.Duration(drawDelay(leaderRecheckInterval))) // why-sleep: virtual time
			if err := next.node.AskLeader(t.Context(), old.id); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second) // why-sleep: virtual time
			for _, b := range boxes {
				if b.node.Leader() != next.id || b.node.Term() != term+1 || b.node.Campaigns() {
					t.Fatalf("round %d: %s follows %q in term %d, campaigns: %t; want %s in term %d",
						round, b.id, b.node.Leader(), b.node.Term(), b.node.Campaigns(), next.id, term+1)
				}
				b.node.RecordNewLeader(next.id)
			}
		}
	})
}

// TestSlowHandoverIsLeftAlone: the old leader steps down before it has stored the next term. While
// its disk writes, the third voter must not take it for gone, and compete with the successor.
func TestSlowHandoverIsLeftAlone(t *testing.T) {
	for _, successor := range []int{1, 2} { // one of them leaves the third voter first in line
		cluster3(t, func(t *testing.T, boxes []*box) {
			old, next, third := boxes[0], boxes[successor], boxes[3-successor]
			l, term := old.lan, old.node.Term()
			l.cutOff(third.id, true) // from raft's messages; its questions are answered
			release := old.disk.hang()
			defer release()
			go func() { _ = old.node.Transfer(t.Context(), next.id) }() // the roles show the result
			until(t, time.Second, "the old leader has stepped down", func() bool { return !old.node.Leads() })
			l.hangUp(old.id)
			time.Sleep(leaderRechecks * leaderRecheckInterval) // why-sleep: virtual time
			if now := third.node.Term(); now != term {
				t.Errorf("the third voter has started an election in term %d", now)
			}
			release()
			until(t, time.Second, "the successor leads", next.node.Leads)
		})
	}
}

// TestLateHeartbeatStartsNoElection: the old leader's last heartbeat reaches the third voter while that
// stores the successor's term. The voter must still wait for the successor's first message.
func TestLateHeartbeatStartsNoElection(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		old, next, third := boxes[0], boxes[2], boxes[1]
		term := old.node.Term()
		old.lan.cutOff(third.id, true) // it gets only the following messages
		if err := old.node.Transfer(t.Context(), next.id); err != nil {
			t.Fatal(err)
		}
		release, voted := third.disk.hang(), make(chan error)
		defer release()
		request := &raft.RequestVoteRequest{RPCHeader: head(next.id), Term: term + 1, LastLogIndex: 1 << 40, LastLogTerm: term, LeadershipTransfer: true}
		go func() { voted <- third.tells(next.id, MessageRequestVote, request, nil) }()
		until(t, time.Second, "it stores the term", func() bool { return third.node.Leader() == "" })
		err := third.tells(old.id, MessageAppendEntries, &raft.AppendEntriesRequest{RPCHeader: head(old.id), Term: term}, nil)
		release()
		if err = errors.Join(err, <-voted); err != nil {
			t.Fatal(err)
		}
		if !third.node.knowsSuccessor(old.id, term+1) {
			t.Errorf("it has voted for %s, but would replace %s", next.id, third.node.Leader())
		}
	})
}

// TestLateVoteRequestStartsNoHandover: two voters ask for votes in the same term, and the loser's request
// reaches the winner after the election. It has the same mark as a request to hand over.
func TestLateVoteRequestStartsNoHandover(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		lead, loser, term := boxes[0], boxes[2], boxes[0].node.Term()
		request := &raft.RequestVoteRequest{RPCHeader: head(loser.id), Term: term, LeadershipTransfer: true}
		if err := lead.tells(loser.id, MessageRequestVote, request, nil); err != nil {
			t.Fatal(err)
		}
		time.Sleep(twoElections) // why-sleep: virtual time
		if !lead.node.Leads() || lead.node.Term() != term {
			t.Errorf("%s leads in term %d, want %s in term %d", lead.node.Leader(), lead.node.Term(), lead.id, term)
		}
	})
}

// TestOneVoterDeposesNobody: a firewall refuses one voter's connections to the master. That
// voter must not start an election while the other voters have their master.
func TestOneVoterDeposesNobody(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		l := boxes[0].lan
		lead := leaderOf(t, boxes...)
		term := lead.node.Term()
		l.mu.Lock()
		l.unreachable = lead.id // by questions; its messages arrive
		l.mu.Unlock()
		lost, _, _ := ParseServerID(lead.id)
		for _, b := range boxes {
			if b == lead {
				continue
			}
			b.node.Left(lost)
			time.Sleep(10 * time.Second) // why-sleep: virtual time
			if now := lead.node.Term(); !lead.node.Leads() || now != term {
				t.Errorf("after a question by %s: the term went from %d to %d", b.id, term, now)
			}
		}
	})
}

// TestWatchPause: a voter looks when the silence can have reached its limit, and not more often.
func TestWatchPause(t *testing.T) {
	for _, c := range []struct {
		leads        bool
		silent, want time.Duration
	}{
		{true, time.Hour, time.Second},
		{false, 0, time.Second},
		{false, 600 * time.Millisecond, 400 * time.Millisecond},
		{false, time.Hour, 250 * time.Millisecond},
	} {
		if got := chooseWatchPause(c.leads, time.Second, c.silent); got != c.want {
			t.Errorf("leads: %t, silent for %s: pause of %s, want %s", c.leads, c.silent, got, c.want)
		}
	}
}
