package consensus

import (
	"context"
	"errors"
	"slices"
	"time"

	"rolekey/internal/slack"

	"github.com/hashicorp/raft"
)

// ErrNotStored indicates that a voter responds but does not store log entries, so that it cannot help
// to commit them.
var ErrNotStored = errors.New("it cannot store raft's log")

// noteStored records whether server id has stored the entries of an AppendEntries request. args is the
// request, and resp and err are the results of the call.
//
// A success does not always mean that a failing server has recovered. After a rejection, raft retries
// with ever earlier entries, and may end up sending only entries that the server already has. The
// server accepts such a request without writing to disk. So the server is treated as failing until it
// has stored the rejected entries.
func (t *Transport) noteStored(id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, err error) {
	t.matchMu.Lock()
	defer t.matchMu.Unlock()

	end := LogPosition{args.PrevLogEntry + uint64(len(args.Entries)), args.Term}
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

// HasRefusedEntry reports whether server id has replied to this leader that it could not store an
// entry, and has not stored that entry since. Unlike Stuck, it is never true for a server that was
// merely unreachable.
func (n *Node) HasRefusedEntry(id raft.ServerID) bool {
	n.transport.matchMu.Lock()
	defer n.transport.matchMu.Unlock()
	refused, ok := n.transport.unstored[id]
	return ok && refused.Term == n.Term()
}

// repairMemory is how long a voter is still considered unreliable after it has resumed storing entries.
// During that time, its outage may still be the reason why the leader's work fails.
const repairMemory = 20 * time.Second

// countSteady returns how many of the servers in ids have not been stuck (see Node.Stuck) within the
// last repairMemory. The caller must pass only servers that currently store entries.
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

// Stuck reports whether server id has been failing to store log entries for longer than Timing.Hung, so
// that its disk is presumed full or broken. Heartbeats do not reveal this, because a server answers
// them without using its disk.
func (n *Node) Stuck(id raft.ServerID) bool {
	n.transport.matchMu.Lock()
	defer n.transport.matchMu.Unlock()
	since, failing := n.transport.failing[id]
	return failing && time.Since(since) > n.cfg.Timing.Hung
}

// Storing tests which of the given servers can store log entries. It appends an empty entry, and
// returns the servers that have stored the entry before ctx is done or a timeout expires. For a server
// whose last attempt to store entries failed, Storing waits only for the shorter time storeGrace.
//
// If this leader's term ends meanwhile, the result is empty. This keeps callers from using the result
// to transfer the leadership in a later term.
func (n *Node) Storing(ctx context.Context, ids []raft.ServerID) map[raft.ServerID]bool {
	ctx, cancel := context.WithTimeout(ctx, slack.Add(storeGrace)+n.transport.findTimeout()+n.allowForWrites())
	defer cancel()
	grace := time.NewTicker(slack.Add(storeGrace))
	defer grace.Stop()
	look := time.NewTicker(termCheckInterval)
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
	storeGrace        = time.Second
	termCheckInterval = 20 * time.Millisecond // how often Storing checks that this node still leads
)

// isFailing reports whether server id failed to store the entries that this leader last sent it.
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
