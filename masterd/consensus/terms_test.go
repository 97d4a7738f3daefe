package consensus

import (
	"context"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/masterd/state/statetest"
)

// said is a peer that answers with the given term.
type said string

func (s said) Send(context.Context, raft.ServerID, string, []byte) ([]byte, error) {
	return []byte(`{"Term":` + string(s) + `}`), nil
}

// TestG7TermsOfAnswers: a term that is too high is refused in answers as well as in
// requests.
func TestG7TermsOfAnswers(t *testing.T) {
	for _, c := range []struct {
		term    string
		own     uint64
		refused bool
	}{
		{"1048577", 1, false},
		{"1048578", 1, true},
		{"18446744073709551615", 1, true},
		{"18446744073709551615", math.MaxUint64 - MaxTermJump, false},
		{"5", math.MaxUint64, false},
	} {
		tr := NewTransport("me", said(c.term))
		for name, err := range map[string]error{
			"entries":  tr.AppendEntries("peer", "peer", &raft.AppendEntriesRequest{Term: c.own}, &raft.AppendEntriesResponse{}),
			"vote":     tr.RequestVote("peer", "peer", &raft.RequestVoteRequest{Term: c.own}, &raft.RequestVoteResponse{}),
			"pre-vote": tr.RequestPreVote("peer", "peer", &raft.RequestPreVoteRequest{Term: c.own}, &raft.RequestPreVoteResponse{}),
			"snapshot": tr.InstallSnapshot("peer", "peer", &raft.InstallSnapshotRequest{Term: c.own}, &raft.InstallSnapshotResponse{}, strings.NewReader("")),
		} {
			if (err != nil) != c.refused {
				t.Errorf("%s of term %s in term %d: %v", name, c.term, c.own, err)
			}
		}
	}
}

// TestG7TermsOfEntries: the term of the last log entry influences votes, so it is
// checked, too.
func TestG7TermsOfEntries(t *testing.T) {
	for name, m := range map[string]raft.WithRPCHeader{
		MessageRequestVote:    &raft.RequestVoteRequest{Term: 5, LastLogTerm: 6},
		MessageRequestPreVote: &raft.RequestPreVoteRequest{Term: 5, LastLogTerm: 6},
		MessageAppendEntries:  &raft.AppendEntriesRequest{Term: 5, PrevLogTerm: 5, Entries: []*raft.Log{{Type: raft.LogNoop, Term: 6}}},
		MessageRawSnapshot:    &raft.InstallSnapshotRequest{Term: 5, LastLogTerm: 6, SnapshotVersion: 1},
	} {
		if err := checkWire(m, wire{Message: m}); err == nil {
			t.Errorf("%s: an entry of a later term is taken", name)
		}
	}
}

// TestG7HighTerm: a cluster with a high term continues, admits new members, and accepts a
// voter that missed millions of elections.
func TestG7HighTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const high = 1 << 50
		l := newLAN()
		lead := newBox(t, l, 1)
		if err := Bootstrap(lead.id, lead.disk, lead.snaps, statetest.New(t).S, 1, high); err != nil {
			t.Fatal(err)
		}
		lead.start()
		until(t, 10*time.Second, "the founder leads", lead.node.Leads)

		away := newBox(t, l, 2)
		if err := away.disk.SetUint64([]byte("CurrentTerm"), high-5*MaxTermJump); err != nil {
			t.Fatal(err)
		}
		away.start()
		if err := lead.node.AddNonvoter(t.Context(), away.id); err != nil {
			t.Fatal(err)
		}
		steps := 0
		until(t, 20*time.Second, "it follows", func() bool {
			if lead.node.CaughtUp(away.id) {
				return true
			}
			time.Sleep(time.Second) // why-sleep: virtual time
			steps++
			away.node.VouchTerm(0)
			return false
		})
		if steps < 3 {
			t.Errorf("a jump of five times the limit was taken after %d steps", steps)
		}

		fresh := newBox(t, l, 3)
		fresh.start()
		fresh.node.VouchTerm(lead.node.Term())
		if err := lead.node.AddNonvoter(t.Context(), fresh.id); err != nil {
			t.Fatal(err)
		}
		until(t, 10*time.Second, "the new server has caught up", func() bool { return lead.node.CaughtUp(fresh.id) })
	})
}

func TestAfterTerm(t *testing.T) {
	for last, want := range map[uint64]uint64{0: 1, 7: 8, 1 << 50: 1<<50 + 1, 1 << 63: 1, math.MaxUint64: 1} {
		if got := AfterTerm(last); got != want {
			t.Errorf("after term %d comes %d, want %d", last, got, want)
		}
	}
}
