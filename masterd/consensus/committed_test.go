package consensus

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// tells sends a message in the name of a server to b.
func (b *box) tells(from raft.ServerID, name string, m any, snapshot []byte) error {
	b.t.Helper()
	_, err := handle(b.t.Context(), b.node, from, name, encodeMessage(b.t, m, snapshot))
	return err
}

// entry returns an entry of b's log.
func (b *box) entry(index uint64) raft.Log {
	b.t.Helper()
	var l raft.Log
	if err := b.disk.GetLog(index, &l); err != nil {
		b.t.Fatal(err)
	}
	return l
}

// TestG3CommittedStays: a voter that was elected because it lied about its log cannot replace
// what another voter has committed, also if that one was restarted.
func TestG3CommittedStays(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		lead, b, liar := boxes[0], boxes[1], boxes[2].id
		lead.lan.rules.Store(&Rules{}) // it counts as elected
		for i := range 5 {
			if _, err := lead.joinToken(t.Context(), 10+i); err != nil {
				t.Fatal(err)
			}
		}
		until(t, 10*time.Second, "the follower has committed all", func() bool { return b.node.findCommitIndex() == lead.node.LastIndex() })
		done := b.node.findCommitIndex()
		was, before := b.entry(done), b.entry(done-1)
		for name, forge := range map[string]func() *raft.AppendEntriesRequest{
			"another term": func() *raft.AppendEntriesRequest {
				return &raft.AppendEntriesRequest{PrevLogEntry: before.Index, PrevLogTerm: before.Term, Entries: []*raft.Log{{Index: done, Term: was.Term + 1}}}
			},
			"another content": func() *raft.AppendEntriesRequest {
				return &raft.AppendEntriesRequest{PrevLogEntry: before.Index, PrevLogTerm: before.Term, Entries: []*raft.Log{{Index: done, Term: was.Term, Data: []byte("x")}}}
			},
			"another entry before": func() *raft.AppendEntriesRequest {
				return &raft.AppendEntriesRequest{PrevLogEntry: done, PrevLogTerm: was.Term + 1}
			},
		} {
			for _, restarted := range []bool{false, true} {
				if restarted {
					b.kill()
					b.start()
				}
				a := forge()
				a.RPCHeader, a.Term = head(liar), b.node.Term()+1
				if err := b.tells(liar, MessageAppendEntries, a, nil); !errors.Is(err, errContradicts) {
					t.Errorf("%s, restarted %v: %v", name, restarted, err)
				}
				if now := b.entry(done); now.Term != was.Term || string(now.Data) != string(was.Data) {
					t.Errorf("%s, restarted %v: a committed entry has changed", name, restarted)
				}
				if err := b.tells(liar, MessageRequestVote, &raft.RequestVoteRequest{RPCHeader: head(liar), Term: b.node.Term() + 1}, nil); cluster.CodeOf(err) != cluster.CodeConflict {
					t.Errorf("%s: afterwards it may ask for votes: %v", name, err)
				}
				b.node.liars.resetPause(liar)
			}
		}
		until(t, 10*time.Second, "the follower follows its leader", func() bool { return b.node.Leader() == leaderOf(t, boxes...).id })
	})
}

// TestG3MapsStay: after a power failure a voter has forgotten which of the last entries are
// committed. It still knows that of those whose map it holds.
func TestG3MapsStay(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		b, liar := boxes[1], boxes[2].id
		b.lan.rules.Store(&Rules{}) // the liar counts as elected
		lease := uint32(200)
		if _, err := boxes[0].node.Propose(t.Context(), state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{LeaseSeconds: &lease}}, meta()); err != nil {
			t.Fatal(err)
		}
		until(t, 10*time.Second, "the follower has the second map", func() bool { return b.node.State().Head().Version.Version == 2 })
		b.held = b.node.State().Head().Hash
		done := b.node.LastIndex()
		was, before := b.entry(done), b.entry(done-1)
		b.kill()
		if err := b.disk.SetUint64(keyCommitted, 1); err != nil {
			t.Fatal(err)
		}
		b.start()
		a := &raft.AppendEntriesRequest{
			RPCHeader: head(liar), Term: b.node.Term() + 1, PrevLogEntry: before.Index, PrevLogTerm: before.Term,
			Entries: []*raft.Log{{Index: done, Term: was.Term + 1}},
		}
		if err := b.tells(liar, MessageAppendEntries, a, nil); !errors.Is(err, errContradicts) {
			t.Errorf("an entry whose map it holds: %v", err)
		}
		if now := b.entry(done); now.Term != was.Term {
			t.Error("it was replaced")
		}
	})
}

// TestG3SnapshotsContinue: a snapshot that is not readable, or has other maps than this node
// has committed, is never written to disk.
func TestG3SnapshotsContinue(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		b, liar := boxes[1], boxes[2].id
		b.lan.rules.Store(&Rules{}) // it counts as elected
		lease := uint32(200)
		if _, err := boxes[0].node.Propose(t.Context(), state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{LeaseSeconds: &lease}}, meta()); err != nil {
			t.Fatal(err)
		}
		until(t, 10*time.Second, "the follower has the second map", func() bool { return b.node.State().Head().Version.Version == 2 })
		encode := func(s *state.State) []byte {
			text, err := state.EncodeSnapshot(s)
			if err != nil {
				t.Fatal(err)
			}
			return text
		}
		lab := statetest.New(t)
		older := encode(lab.S)
		lab.Add(5)
		other, same := encode(lab.S), encode(b.node.State())
		signed := b.node.State().Head()
		signed.Hash[0]++
		kept, err := b.snaps.List()
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			name     string
			snapshot []byte
			index    uint64
			known    func() (cluster.Version, cluster.Digest)
			want     string
		}{
			{"not readable", []byte("x"), 1000, nil, "decode snapshot"},
			{"another second map", other, 1000, nil, errContradicts.Error()},
			{"no second map", older, 1000, nil, errContradicts.Error()},
			{"another map than the signed one", same, 1000, func() (cluster.Version, cluster.Digest) { return signed.Version, signed.Hash }, errContradicts.Error()},
			{"the last index", same, 1 << 60, nil, "this log ends at"},
			{"another term at its end", same, b.node.findCommitIndex(), nil, errContradicts.Error()},
		} {
			b.node.cfg.Hooks.Map = c.known
			r := &raft.InstallSnapshotRequest{
				RPCHeader: head(liar), Term: b.node.Term() + 1, SnapshotVersion: raft.SnapshotVersionMax, Configuration: someConfiguration(),
				LastLogIndex: c.index, LastLogTerm: b.node.Term() + 1, Size: int64(len(c.snapshot)),
			}
			if err := b.tells(liar, MessageRawSnapshot, r, c.snapshot); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: %v", c.name, err)
			}
			b.node.liars.resetPause(liar)
		}
		if now, err := b.snaps.List(); err != nil || !slices.EqualFunc(now, kept, func(a, b *raft.SnapshotMeta) bool { return a.ID == b.ID }) {
			t.Errorf("there are other snapshots: %v", err)
		}
	})
}

// TestContradictionsAreTold: each is reported once, and the server is refused for a while.
func TestContradictionsAreTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLAN()
		l.rules.Store(&Rules{})
		told := 0
		l.hooks.Contradicted = func(raft.ServerID, error) { told++ }
		b := founded(t, l)
		liar := ServerID(statetest.ID(9), 1)
		forged := &raft.AppendEntriesRequest{RPCHeader: head(liar), Term: 9, PrevLogEntry: b.node.findCommitIndex(), PrevLogTerm: 9}
		for range 3 {
			if err := b.tells(liar, MessageAppendEntries, forged, nil); err == nil {
				t.Fatal("it is taken")
			}
		}
		if told != 1 {
			t.Errorf("it was told %d times", told)
		}
		time.Sleep(10 * DefaultTiming.Election) // why-sleep: virtual time
		if b.node.liars.isPaused(liar, time.Now()) {
			t.Error("it is refused for ever")
		}
	})
}

// TestG7ShapeOfLogs: entries with a gap, and snapshots with a configuration from their future,
// would be stored as they are.
func TestG7ShapeOfLogs(t *testing.T) {
	entries := func(prev, term uint64, list ...*raft.Log) *raft.AppendEntriesRequest {
		return &raft.AppendEntriesRequest{Term: 5, PrevLogEntry: prev, PrevLogTerm: term, Entries: list}
	}
	for name, a := range map[string]*raft.AppendEntriesRequest{
		"a gap":              entries(3, 2, &raft.Log{Index: 5, Term: 2}),
		"no previous entry":  entries(0, 0, &raft.Log{Index: 1 << 63, Term: 2}),
		"after the last one": entries(1<<64-1, 2, &raft.Log{Index: 0, Term: 2}),
		"not in order":       entries(3, 2, &raft.Log{Index: 4, Term: 2}, &raft.Log{Index: 4, Term: 2}),
		"an older term":      entries(3, 2, &raft.Log{Index: 4, Term: 1}),
		"older at the end":   entries(3, 2, &raft.Log{Index: 4, Term: 4}, &raft.Log{Index: 5, Term: 3}),
	} {
		if err := checkWire(a, wire{Message: a}); err == nil {
			t.Errorf("%s: it is taken", name)
		}
	}
	r := &raft.InstallSnapshotRequest{Term: 5, LastLogTerm: 5, LastLogIndex: 7, ConfigurationIndex: 8, SnapshotVersion: 1, Configuration: someConfiguration()}
	if err := checkWire(r, wire{Message: r}); err == nil {
		t.Error("a configuration from the future is taken")
	}
}
