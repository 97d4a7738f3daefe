package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// A committed entry must never change. Raft assumes that every elected server has all committed
// entries, so it lets any leader replace entries. But a hostile voter can lie about its log, and
// win. So each message of a leader is compared with what this node knows to be committed. If they
// differ, this node refuses all messages of that server for a while.

// keyCommitted is the key for the index up to which the log is committed. Raft itself
// forgets it when it ends. It is written about once a second, so kill -9 or a power failure can
// leave it too low. The entries themselves are on disk.
var keyCommitted = []byte("rolekey/committed")

// maxIndexJump limits how far a snapshot may be ahead of this node's log. No cluster ever
// writes so many entries. After the last possible index, nothing more could be written.
const maxIndexJump = 1 << 40

// errContradicts is in the error for a leader that would change what is committed.
var errContradicts = errors.New("it contradicts what this voter has committed")

// findCommitIndex returns the index up to which the log is known to be committed.
func (n *Node) findCommitIndex() uint64 { return max(n.raft.CommitIndex(), n.floor) }

// findIndexOfMap returns the index of the entry after floor that yields the map with this hash, or floor if
// there is none.
func (h *history) findIndexOfMap(held cluster.Digest, floor uint64) uint64 {
	for i := h.start.Index; i > floor; i-- {
		var l raft.Log
		if h.logs.GetLog(i, &l) != nil {
			break // the earlier ones are in a snapshot
		}
		if l.Type != raft.LogCommand {
			continue
		}
		if c, err := state.DecodeCommand(l.Data); err == nil && len(c.Map) > 0 && cluster.DigestOf(c.Map) == held {
			return i
		}
	}
	return floor
}

// findNewestSnapshot returns the newest snapshot, or a zero one.
func (n *Node) findNewestSnapshot() (*raft.SnapshotMeta, error) {
	metas, err := n.cfg.Snapshots.List()
	if err != nil || len(metas) == 0 {
		return &raft.SnapshotMeta{}, err
	}
	return metas[0], nil
}

// checkTrusted refuses a server that has recently tried to change a committed entry.
func (n *Node) checkTrusted(m *Message) error {
	if !n.liars.isPaused(m.from, time.Now()) {
		return nil
	}

	code := cluster.CodeConflict
	if m.name == MessageAppendEntries { // the leader must recognise this refusal; see RefusesLog
		code = cluster.CodeMapFork
	}
	return cluster.Errorf(code, "refused for a while: this server's log contradicted what this voter has committed")
}

// distrustIfContradicting refuses a server for a while if a message contradicts what is committed.
func (n *Node) distrustIfContradicting(from raft.ServerID, err error) error {
	if errors.Is(err, errContradicts) {
		n.distrustServer(from, err)
	}
	return err
}

// distrustServer refuses the messages of a server for a while.
func (n *Node) distrustServer(id raft.ServerID, why error) {
	if !n.liars.beginPause(id, time.Now()) {
		return
	}
	n.followed.Store(new(Office))
	n.cfg.Logger.Error("raft: a server is refused for a while", "server", id, "why", why)
	if say := n.cfg.Hooks.Contradicted; say != nil {
		say(id, why)
	}
}

// alignEntries compares entries with the committed ones. It also makes the message start after the
// newest snapshot if it starts earlier: before raft stores entries, it looks for the previous
// one in its log only, which may have a gap or entries of a deposed leader there. Without
// this, raft would refuse the first entries after a snapshot if their answer was lost once,
// and the leader would send the snapshot again and again.
func (n *Node) alignEntries(a *raft.AppendEntriesRequest) error {
	end := a.PrevLogEntry + uint64(len(a.Entries))
	a.LeaderCommitIndex = min(a.LeaderCommitIndex, end) // raft would count later entries that this leader may not have
	done := n.findCommitIndex()
	if end == 0 || a.PrevLogEntry > done || (n.history.findTerm(a.PrevLogEntry) == a.PrevLogTerm && (len(a.Entries) == 0 || a.PrevLogEntry == done)) {
		return nil // a heartbeat, or entries after the committed ones
	}
	snap, err := n.findNewestSnapshot()
	if err != nil {
		return fmt.Errorf("read the newest snapshot: %w", err)
	}
	if err := n.compareEntries(a, snap, done); err != nil {
		return err
	}
	if a.PrevLogEntry <= snap.Index {
		a.Entries = a.Entries[min(snap.Index-a.PrevLogEntry, uint64(len(a.Entries))):]
		a.PrevLogEntry, a.PrevLogTerm = 0, 0 // skips the comparison
	}
	return nil
}

// compareEntries returns an error if an entry, or the one before them, differs from a committed one.
// What the log holds up to the newest snapshot may be older than that, and does not count.
func (n *Node) compareEntries(a *raft.AppendEntriesRequest, snap *raft.SnapshotMeta, done uint64) error {
	if a.PrevLogEntry > snap.Index {
		if t := n.history.findTerm(a.PrevLogEntry); t != 0 && t != a.PrevLogTerm {
			return newContradictionError(a.PrevLogEntry, t, a.PrevLogTerm)
		}
	} else if a.PrevLogEntry == snap.Index && snap.Term != a.PrevLogTerm {
		return newContradictionError(snap.Index, snap.Term, a.PrevLogTerm)
	}
	for _, e := range a.Entries {
		var own raft.Log
		switch {
		case e.Index > done:
			return nil
		case e.Index == snap.Index && e.Term != snap.Term:
			return newContradictionError(e.Index, snap.Term, e.Term)
		case e.Index <= snap.Index || n.history.logs.GetLog(e.Index, &own) != nil:
		case e.Term != own.Term:
			return newContradictionError(e.Index, own.Term, e.Term)
		case e.Type != own.Type || !bytes.Equal(e.Data, own.Data):
			return fmt.Errorf("%w: entry %d of term %d has another content", errContradicts, e.Index, e.Term)
		}
	}
	return nil
}

func newContradictionError(index, own, got uint64) error {
	return fmt.Errorf("%w: entry %d is of term %d, not %d", errContradicts, index, own, got)
}

// checkSnapshot checks a snapshot before raft writes it to disk. If raft could not read it, this node
// would not start again.
func (n *Node) checkSnapshot(r *raft.InstallSnapshotRequest, snapshot []byte) error {
	if last := n.LastIndex(); r.LastLogIndex > last && r.LastLogIndex-last > maxIndexJump {
		return cluster.Errorf(cluster.CodeConflict, "a snapshot up to entry %d, and this log ends at %d", r.LastLogIndex, last)
	}

	next, err := state.DecodeSnapshot(snapshot)
	if err != nil {
		return err
	}
	snap, err := n.findNewestSnapshot()
	if err != nil {
		return fmt.Errorf("read the newest snapshot: %w", err)
	}

	// The entry at the snapshot's end is compared like the one before a message's entries.
	end := &raft.AppendEntriesRequest{PrevLogEntry: r.LastLogIndex, PrevLogTerm: r.LastLogTerm}
	own := n.State()
	done := n.findCommitIndex()
	if r.LastLogIndex <= done {
		if err := n.compareEntries(end, snap, done); err != nil {
			return err
		}
	}

	if err := checkMapChain(own, next, r.LastLogIndex >= done); err != nil {
		return err
	}
	if known := n.cfg.Hooks.Map; known != nil {
		at, hash := known()
		if e, ok := next.Entry(at); ok && e.Hash != hash {
			return fmt.Errorf("%w: it has another map %s than the voters signed", errContradicts, at)
		}
	}
	return nil
}

// checkMapChain returns an error if a state does not contain the chain of maps of this node's
// state. later says that it includes all entries that this node has committed.
func checkMapChain(own, next *state.State, later bool) error {
	if !own.Founded() {
		return nil
	}
	if own.Cluster.UUID != next.Cluster.UUID {
		return fmt.Errorf("%w: it is of cluster %s", errContradicts, next.Cluster.UUID)
	}
	head := next.Head().Version
	if later && own.Head().Version.Newer(head) {
		return fmt.Errorf("%w: it ends at map %s, and this voter has %s", errContradicts, head, own.Head().Version)
	}
	for _, e := range own.Chain {
		got, ok := next.Entry(e.Version)
		if (ok && got.Hash != e.Hash) || (!ok && e.Authority && head.Newer(e.Version)) {
			return fmt.Errorf("%w: it has another map %s", errContradicts, e.Version)
		}
	}
	return nil
}
