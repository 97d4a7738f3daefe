package consensus

import (
	"context"
	"errors"
	"slices"
	"time"

	"rolekey/internal/slack"

	"github.com/hashicorp/raft"
)

// ErrNotStored says that a voter answers, but does not store entries, so that it cannot be part of
// a majority.
var ErrNotStored = errors.New("it cannot store raft's log")

// noteStored records whether a server has stored the last entries that it was sent. err is that of the call.
//
// After a refusal, raft steps back until it sends only entries that the server has. Accepting those takes
// no write, so the failure lasts until the server has the entries that it refused.
func (t *Transport) noteStored(id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, err error) {
	t.matchMu.Lock()
	defer t.matchMu.Unlock()

	end := Mark{args.PrevLogEntry + uint64(len(args.Entries)), args.Term}
	refused := t.unstored[id]
	endsBeforeRefusal := refused.Term == end.Term && end.Index < refused.Index
	since, isFailing := t.failing[id]

	if err == nil && resp.Success {
		if endsBeforeRefusal {
			return
		}
		if isFailing && time.Since(since) > DefaultTiming.Hung {
			t.repaired[id] = time.Now()
		}
		delete(t.failing, id)
		delete(t.unstored, id)
		return
	}

	if !isFailing {
		t.failing[id] = time.Now()
	}

	// Raft sets NoRetryBackoff if the server merely lacks earlier entries.
	hasFailedToWrite := err == nil && len(args.Entries) > 0 && !resp.NoRetryBackoff && resp.Term <= args.Term
	if hasFailedToWrite && (refused.Term != end.Term || endsBeforeRefusal) {
		t.unstored[id] = end
	}
}

// HasRefusedEntry reports whether a server has answered this leader that it could not store an entry, and
// has not stored it since. Unlike Stuck, it is never true of a server that was only unreachable.
func (n *Node) HasRefusedEntry(id raft.ServerID) bool {
	n.transport.matchMu.Lock()
	defer n.transport.matchMu.Unlock()
	refused, ok := n.transport.unstored[id]
	return ok && refused.Term == n.Term()
}

// repairMemory is how long after its repair a voter may still be the cause of a failure of the leader's work.
const repairMemory = 20 * time.Second

// countSteady returns how many of some servers that store entries have not been stuck within repairMemory.
func (t *Transport) countSteady(ids []raft.ServerID) (count int) {
	t.matchMu.Lock()
	defer t.matchMu.Unlock()
	for _, id := range ids {
		if time.Since(t.repaired[id]) > repairMemory {
			count++
		}
	}
	return count
}

// Stuck reports whether a server has stored nothing for so long that its disk counts as
// full or broken. Heartbeats do not show this, because a server answers them without
// using its disk.
func (n *Node) Stuck(id raft.ServerID) bool {
	n.transport.matchMu.Lock()
	defer n.transport.matchMu.Unlock()
	since, failing := n.transport.failing[id]
	return failing && time.Since(since) > n.cfg.Timing.Hung
}

// Storing makes all servers store one more entry, and returns which of the named servers did so before ctx
// ended. After storeGrace it waits only for those that are slow, not for those that have failed.
// It returns none if this leader's term ends first, so that no caller hands over in a later term.
func (n *Node) Storing(ctx context.Context, ids []raft.ServerID) map[raft.ServerID]bool {
	ctx, cancel := context.WithTimeout(ctx, slack.Add(storeGrace)+n.transport.findTimeout()+n.allowForWrites())
	defer cancel()
	grace := time.NewTicker(slack.Add(storeGrace))
	defer grace.Stop()
	look := time.NewTicker(termLook)
	defer look.Stop()

	term := n.Term()
	next := n.LastIndex() + 1
	n.Kick()

	stored := map[raft.ServerID]bool{}
	for {
		news := n.transport.watchConfirmations()
		if !n.Leads() || n.Term() != term {
			return map[raft.ServerID]bool{}
		}

		for _, id := range ids {
			if index, ok := n.transport.findMatchIndex(id, term); (ok && index >= next) || id == n.cfg.ID {
				stored[id] = true
			}
		}
		if len(stored) == len(ids) {
			return stored
		}

		select {
		case <-news:
		case <-look.C:
		case <-grace.C:
			if !slices.ContainsFunc(ids, func(id raft.ServerID) bool { return !stored[id] && !n.transport.isFailing(id) }) {
				return stored
			}
		case <-ctx.Done():
			return stored
		}
	}
}

const (
	storeGrace = time.Second
	termLook   = 20 * time.Millisecond // how often Storing checks that this node still leads
)

// isFailing reports whether a server has not stored the last entries that it was sent.
func (t *Transport) isFailing(id raft.ServerID) bool {
	t.matchMu.Lock()
	defer t.matchMu.Unlock()
	_, failing := t.failing[id]
	return failing
}

// listLagging returns the voters that have not stored the newest entry.
func (n *Node) listLagging() (ids []raft.ServerID) {
	servers, err := n.Servers()
	if err != nil {
		return nil
	}
	for _, s := range servers {
		if index, ok := n.transport.findMatchIndex(s.ID, n.Term()); s.Suffrage == raft.Voter && s.ID != n.cfg.ID && (!ok || index < n.LastIndex()) {
			ids = append(ids, s.ID)
		}
	}
	return ids
}
