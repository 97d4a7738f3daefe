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

// This file ensures that a committed log entry never changes. Raft assumes that every elected server
// has all committed entries, and so lets any leader replace entries. But a hostile voter can win an
// election by lying about its log. This node therefore compares each message from a leader with the
// local committed entries. After a conflict, this node refuses all messages from that leader for a
// while.

// keyCommitted is the stable store's key for the commit index, which raft itself does not keep across
// restarts. The value is written about once a second, so it can be too low after kill -9 or a power
// failure. The entries themselves are still on disk in that case.
var keyCommitted = []byte("rolekey/committed")

// maxIndexJump is the number of entries by which a received snapshot may be ahead of this node's log.
// No real cluster writes that many. The limit keeps a snapshot from moving the log to the highest
// possible index, after which nothing could be appended.
const maxIndexJump = 1 << 40

// errContradicts is wrapped in the error for a leader's message that conflicts with entries which this
// node has committed.
var errContradicts = errors.New("it contradicts what this voter has committed")

// findCommitIndex returns the index up to which the log is known to be committed.
func (n *Node) findCommitIndex() uint64 { return max(n.raft.CommitIndex(), n.floor) }

// findIndexOfMap searches the log for the map with the given hash, and returns the index of the entry
// that contains the map. Only indexes greater than the argument floor are searched. If no entry
// matches, the result equals floor.
func (h *history) findIndexOfMap(held cluster.Digest, floor uint64) uint64 {
	for i := h.start.Index; i > floor; i-- {
		var l raft.Log
		if h.logs.GetLog(i, &l) != nil {
			break // this entry and the earlier ones were compacted into a snapshot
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

// findNewestSnapshot returns the metadata of the newest snapshot, or zero metadata if there is no
// snapshot.
func (n *Node) findNewestSnapshot() (*raft.SnapshotMeta, error) {
	metas, err := n.cfg.Snapshots.List()
	if err != nil || len(metas) == 0 {
		return &raft.SnapshotMeta{}, err
	}
	return metas[0], nil
}

// checkTrusted returns an error if the sender of m has recently tried to change a committed entry.
func (n *Node) checkTrusted(m *Message) error {
	if !n.liars.isPaused(m.from, time.Now()) {
		return nil
	}

	code := cluster.CodeConflict
	if m.name == MessageAppendEntries {
		// Use the error code by which the leader recognizes that its log is rejected; see RefusesLog.
		code = cluster.CodeMapFork
	}
	return cluster.Errorf(code, "refused for a while: this server's log contradicted what this voter has committed")
}

// distrustIfContradicting blocks a server for a while if that server's message conflicts with committed
// log entries. err is the result of checking the message, and is returned unchanged.
func (n *Node) distrustIfContradicting(from raft.ServerID, err error) error {
	if errors.Is(err, errContradicts) {
		n.distrustServer(from, err)
	}
	return err
}

// distrustServer makes this node refuse all messages from server id for a while, and logs why. It does
// nothing if the server is already blocked.
func (n *Node) distrustServer(id raft.ServerID, why error) {
	if !n.liars.beginPause(id, time.Now()) {
		return
	}
	n.followed.Store(new(LeaderTerm))
	n.cfg.Logger.Error("raft: a server is refused for a while", "server", id, "why", why)
	if say := n.cfg.Hooks.Contradicted; say != nil {
		say(id, why)
	}
}

// alignEntries returns an error if the AppendEntries request conflicts with this node's committed
// entries.
//
// If the request starts at or before the end of the newest snapshot, alignEntries also trims the
// request to start after the snapshot. The reason is that raft checks the entry that precedes a
// request, and looks for that entry only in the log. In the range that the snapshot covers, the log may
// have a gap or an entry from a deposed leader, so the check may fail. Without the trimming, one lost
// response would make raft reject the first entries after a snapshot, and the leader would send the
// snapshot again and again.
func (n *Node) alignEntries(a *raft.AppendEntriesRequest) error {
	end := a.PrevLogEntry + uint64(len(a.Entries))
	// Cap the commit index at the end of the request. Raft would otherwise commit later entries in the
	// local log, which this leader may not have.
	a.LeaderCommitIndex = min(a.LeaderCommitIndex, end)

	done := n.findCommitIndex()
	if end == 0 || a.PrevLogEntry > done || (n.history.findTerm(a.PrevLogEntry) == a.PrevLogTerm && (len(a.Entries) == 0 || a.PrevLogEntry == done)) {
		// The request is a heartbeat or overwrites no committed entry, so there is nothing to
		// compare.
		return nil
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
		a.PrevLogEntry, a.PrevLogTerm = 0, 0 // makes raft skip its check of the preceding entry
	}
	return nil
}

// compareEntries returns an error if an AppendEntries request differs from this node's committed log.
// It checks the request's entries, and the term that the request gives for the preceding entry.
//
// The argument done is the commit index, and snap describes the newest snapshot. Local log entries that
// the snapshot covers may be stale, and are not compared.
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

// checkSnapshot verifies that a snapshot from the leader can be decoded and agrees with what this node
// has committed. It runs before raft writes the snapshot to disk, because an unreadable snapshot there
// would keep this node from starting again. The argument r is the request in m. If the snapshot is
// accepted, checkSnapshot sets m.decoded.
func (n *Node) checkSnapshot(r *raft.InstallSnapshotRequest, m *Message) error {
	if last := n.LastIndex(); r.LastLogIndex > last && r.LastLogIndex-last > maxIndexJump {
		return cluster.Errorf(cluster.CodeConflict, "a snapshot up to entry %d, and this log ends at %d", r.LastLogIndex, last)
	}

	next, err := state.DecodeSnapshot(m.snapshot)
	if err != nil {
		return err
	}
	snap, err := n.findNewestSnapshot()
	if err != nil {
		return fmt.Errorf("read the newest snapshot: %w", err)
	}

	// To compare the snapshot's last entry with the committed log, pass it to compareEntries as the
	// preceding entry of an empty request.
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

	m.decoded = next
	return nil
}

// checkMapChain returns an error if a received snapshot contradicts this node's history of maps. The
// argument own is this node's state, and the argument next is the state in the snapshot.
//
// The argument later is true if the snapshot covers all of this node's committed entries. In that case,
// the snapshot's last map must be at least as new as this node's last map.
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
		if (ok && got.Hash != e.Hash) || (!ok && e.ChangesSigners && head.Newer(e.Version)) {
			return fmt.Errorf("%w: it has another map %s", errContradicts, e.Version)
		}
	}
	return nil
}
