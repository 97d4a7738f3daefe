package consensus

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// LogPosition identifies an entry of the raft log by its index and term.
type LogPosition struct{ Index, Term uint64 }

// history reads the stored log and snapshots to determine how much of the log the state machine has
// applied. This matters after a restart: raft first restores only the snapshot, and applies the later
// entries once a leader confirms that they are committed.
type history struct {
	logs      raft.LogStore
	snapshots raft.SnapshotStore
	start     LogPosition // the end of the log when raft was started
	resumed   atomic.Bool
}

func newHistory(logs raft.LogStore, snapshots raft.SnapshotStore) *history {
	h := &history{logs: logs, snapshots: snapshots}
	h.start = h.findEnd()
	return h
}

// findEnd returns the position of the newest entry in the log or the newest snapshot.
func (h *history) findEnd() (end LogPosition) {
	if metas, err := h.snapshots.List(); err == nil && len(metas) > 0 {
		end = LogPosition{metas[0].Index, metas[0].Term}
	}
	if last, err := h.logs.LastIndex(); err == nil && last > end.Index {
		end = LogPosition{last, h.findTerm(last)}
	}
	return end
}

func (h *history) findTerm(index uint64) uint64 {
	var l raft.Log
	if h.logs.GetLog(index, &l) != nil {
		return 0
	}
	return l.Term
}

// Resumed reports whether this node has caught up after its last restart, so that State contains
// everything that it contained before.
func (n *Node) Resumed() bool {
	h := n.history
	if !h.resumed.Load() && n.Passed(h.start) {
		h.resumed.Store(true)
	}
	return h.resumed.Load()
}

// End returns the position of the newest entry in the log, which may never be committed.
func (n *Node) End() LogPosition { return n.history.findEnd() }

// Passed reports whether this node has applied all committed log entries up to position m.
//
// The result can be true before the node reaches m.Index. That happens when the node has applied an
// entry whose term is later than m.Term. Such an entry proves that the remaining entries up to m were
// never committed.
func (n *Node) Passed(m LogPosition) bool {
	at := n.raft.AppliedIndex()
	return (at >= m.Index || n.history.findTerm(at) > m.Term) && n.hasApplied(at)
}

// hasApplied reports whether the state machine has really applied all commands up to the given log
// index. Raft's AppliedIndex is not enough, because that index also counts entries that are only queued
// for the state machine.
func (n *Node) hasApplied(at uint64) bool {
	from := n.fsm.applied.Load()
	if metas, err := n.history.snapshots.List(); err == nil && len(metas) > 0 && metas[0].Index <= at {
		from = max(from, metas[0].Index)
	}

	for i := at; i > from; i-- {
		var l raft.Log
		if n.history.logs.GetLog(i, &l) != nil {
			return true // the missing entries are in a snapshot
		}
		if l.Type == raft.LogCommand {
			return false
		}
	}
	return true
}

// Heard returns when this node last had contact with a leader; zero if it has had none
// since it started.
func (n *Node) Heard() time.Time {
	if n.Leader() != "" {
		return time.Now()
	}
	return n.raft.LastContact()
}
