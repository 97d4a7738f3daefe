package leader

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/pending"
	"rolekey/internal/remaining"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/masterd/internal/access"
	"rolekey/masterd/internal/required"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// How long the master waits before it asks a node for root's default keys again.
const (
	rootKeysInterval = time.Minute
	rootKeysRetry    = 10 * time.Second // after a failure
)

// missingKeysTimeout is the longest time for which askForMissingRootKeys delays a command.
const missingKeysTimeout = 2 * time.Second

// rootKeysStoreDelay is the longest time for which a revocation delays the storing of newly proved keys.
const rootKeysStoreDelay = 5 * time.Second

// rootKeyWatch has the default keys of root that the nodes have proved to this master. It collects
// and stores them in advance, because a node may be dead, hostile or removed when it has lost its role.
type rootKeyWatch struct {
	changed chan struct{} // tells that a map was committed

	mu       sync.Mutex
	first    cluster.Version // of a map that names this node master
	keys     map[cluster.NodeID]access.RootKeys
	problems map[cluster.NodeID]string // why a node's last reply lacked a key; the state does not store that
	requests map[cluster.NodeID]rootKeyRequest

	// incarnations has the incarnation of each node for which keys was last changed or checked.
	incarnations map[cluster.NodeID]uint64
}

// rootKeyRequest is the last request to a node.
type rootKeyRequest struct {
	rootKeyOccasion
	began   time.Time
	pause   time.Duration // until the next one; 0: the node's release cannot answer
	running bool
}

// rootKeyOccasion is what makes the master ask a node at once when it changes.
type rootKeyOccasion struct {
	instance  cluster.UUID // of its noded
	candidate bool
}

func newRootKeyWatch() *rootKeyWatch {
	return &rootKeyWatch{
		changed:  make(chan struct{}, 1),
		keys:     map[cluster.NodeID]access.RootKeys{},
		problems: map[cluster.NodeID]string{},
		requests: map[cluster.NodeID]rootKeyRequest{},

		incarnations: map[cluster.NodeID]uint64{},
	}
}

// copyProblems returns why the last replies of nodes lacked a key.
func (w *rootKeyWatch) copyProblems() map[cluster.NodeID]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.problems)
}

// copyKeys returns the keys that this master knows, with those that earlier ones have stored.
func (w *rootKeyWatch) copyKeys(st *state.State) map[cluster.NodeID]access.RootKeys {
	all := make(map[cluster.NodeID]access.RootKeys, len(st.Nodes))
	for id, stored := range st.Revocations.RootKeys {
		all[id] = access.RootKeys(stored)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.followReplacements(st)
	maps.Copy(all, w.keys)
	return all
}

// followReplacements gives the keys of replaced machines the IDs that they have in the state, so that the
// new machines do not inherit them. The caller holds the lock.
func (w *rootKeyWatch) followReplacements(st *state.State) {
	for id := range w.incarnations {
		w.followReplacement(st, id)
	}
}

// followReplacement does the work of followReplacements for one node.
func (w *rootKeyWatch) followReplacement(st *state.State, id cluster.NodeID) {
	n := st.Node(id)
	if n == nil {
		delete(w.incarnations, id)
		return
	}

	for ; w.incarnations[id] < n.Incarnation; w.incarnations[id]++ {
		keys, hasKeys := w.keys[id]
		if !hasKeys {
			continue
		}

		former := remaining.DeriveMachineID(id, w.incarnations[id])
		if _, isReplaced := st.WasRemoved(former); isReplaced {
			w.keys[former] = keys
			delete(w.keys, id)
			delete(w.problems, id)
		}
	}
}

func (w *rootKeyWatch) hasUnstored(st *state.State) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.followReplacements(st)
	return access.SelectUnstored(st, w.keys) != nil
}

// findOccasion returns a node's present occasion; ok is false unless the node answers, and would
// take the call as its master's. The caller holds the lock.
func (l *Leader) findOccasion(n *state.Node) (o rootKeyOccasion, ok bool) {
	c := l.push.contacts.getContact(n.UUID)
	return rootKeyOccasion{c.Ack.Instance.ID, n.Flags.MasterCandidate}, c.Failures == 0 && c.Ack.Fresh && !l.rootKeys.first.Newer(c.Ack.Version)
}

// followRootKeys asks the nodes whose turn it is, and stores their keys. Nothing waits for that.
func (l *Leader) followRootKeys(ctx context.Context) error {
	l.rootKeys.mu.Lock()
	l.rootKeys.first = l.getPublishedMap().At()
	l.rootKeys.mu.Unlock()
	for {
		if due := l.beginDueRequests(l.cfg.Raft.State()); len(due) > 0 {
			l.push.startBackground(func() {
				task.ForEach(due, accessAtOnce, func(_ int, id cluster.NodeID) {
					err := l.push.containPanic(func() error { return l.askRootKeys(ctx, id) })
					l.rootKeys.endRequest(id, err)
				})
			})
		}
		// A revocation stores the keys together with its survey, and must not wait for another commit.
		if st := l.cfg.Raft.State(); l.rootKeys.hasUnstored(st) && !isRevoking(st, l.now(), rootKeysStoreDelay) {
			l.runEach(ctx, l.storeConfirmations)
		}
		if err := wake.Pause(ctx, wake.Align(accessRound), l.rootKeys.changed); err != nil {
			return err
		}
	}
}

// beginDueRequests returns the nodes to ask, and forgets those of which the state has no record.
func (l *Leader) beginDueRequests(st *state.State) (due []cluster.NodeID) {
	w := l.rootKeys
	now := l.now()
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, n := range st.Nodes {
		o, answers := l.findOccasion(n)
		last, asked := w.requests[id]
		isOld := last.pause > 0 && now.Sub(last.began).Abs() >= max(last.pause, spreadPolls(len(st.Nodes)))
		if answers && !last.running && (!asked || last.rootKeyOccasion != o || isOld) {
			w.requests[id] = rootKeyRequest{rootKeyOccasion: o, began: now, running: true}
			due = append(due, id)
		}
	}
	if len(due) > 0 {
		w.forgetNodes(st)
	}
	return due
}

func (w *rootKeyWatch) forgetNodes(st *state.State) {
	removed := make(map[cluster.NodeID]bool, len(st.Removed))
	for _, t := range st.Removed {
		removed[t.UUID] = true
	}
	maps.DeleteFunc(w.keys, func(id cluster.NodeID, _ access.RootKeys) bool { return st.Node(id) == nil && !removed[id] })
	maps.DeleteFunc(w.problems, func(id cluster.NodeID, _ string) bool { return st.Node(id) == nil && !removed[id] })
	maps.DeleteFunc(w.requests, func(id cluster.NodeID, r rootKeyRequest) bool { return st.Node(id) == nil && !r.running })
}

func (w *rootKeyWatch) endRequest(id cluster.NodeID, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.requests[id]
	r.running = false
	switch {
	case err == nil:
		r.pause = rootKeysInterval
	case cluster.CodeOf(err) != cluster.CodeNotFound && !errors.Is(err, required.ErrMissing):
		r.pause = rootKeysRetry
	}
	w.requests[id] = r
}

// askRootKeys asks one node, and adds the keys that it proves.
func (l *Leader) askRootKeys(ctx context.Context, id cluster.NodeID) error {
	return l.askRootKeysAt(ctx, id, rpc.Target{Node: id, Daemon: rpc.Noded})
}

// askRemovedForRootKeys asks a machine that has just answered for the last time. If it is slow, its
// earlier keys count.
func (l *Leader) askRemovedForRootKeys(ctx context.Context, gone *state.Node) {
	ctx, cancel := slack.WithTimeout(ctx, givenUpTimeout)
	defer cancel()
	_ = l.askRootKeysAt(ctx, gone.UUID, makeTarget(gone, gone.Addresses[0]))
}

func (l *Leader) askRootKeysAt(ctx context.Context, id cluster.NodeID, to rpc.Target) error {
	ctx, cancel := slack.WithTimeout(ctx, accessTimeout)
	defer cancel()
	reply, err := l.calls.FetchMachineKeys(ctx, to)
	if err != nil {
		return err
	}
	st := l.cfg.Raft.State()
	if wasComplete := l.rootKeys.addReply(st, id, reply); wasComplete && reply.Problem != "" {
		l.cfg.Log.Warn("node cannot read root's default SSH keys",
			zap.String("node", string(st.NameOf(id))), zap.String("problem", sanitizeText(reply.Problem)))
	}
	return nil
}

// addReply reports whether the node's earlier reply, if it has sent one, was complete. It verifies
// signatures without the lock, so that a hostile node cannot hold up the list.
func (w *rootKeyWatch) addReply(st *state.State, id cluster.NodeID, reply rpc.MachineKeysReply) (wasComplete bool) {
	for {
		w.mu.Lock()
		w.followReplacement(st, id)
		before, known := w.keys[id]
		w.mu.Unlock()
		after := before
		if !known {
			after = access.RootKeys(st.Revocations.RootKeys[id])
		}
		after = after.AddReply(st.Cluster.UUID, id, reply)
		w.mu.Lock()
		isUnchanged := len(w.keys[id].Files) == len(before.Files) // keys are only added
		if isUnchanged {
			w.keys[id] = after
			delete(w.problems, id)
			if reply.Problem != "" {
				w.problems[id] = sanitizeText(reply.Problem)
			}
		}
		w.mu.Unlock()
		if isUnchanged {
			return before.Complete || !known
		}
	}
}

// askForMissingRootKeys repeats the request to the nodes that could not read one of root's keys, so that
// a repair shows at once. It leaves out candidates, whose keys nobody looks for.
func (l *Leader) askForMissingRootKeys(ctx context.Context) {
	ctx, cancel := slack.WithTimeout(ctx, missingKeysTimeout)
	defer cancel()

	st := l.cfg.Raft.State()
	task.ForEach(slices.Collect(maps.Keys(l.rootKeys.copyProblems())), accessAtOnce, func(_ int, id cluster.NodeID) {
		if n := st.Node(id); n != nil && !n.Flags.MasterCandidate && l.push.contacts.getContact(id).Failures == 0 {
			_ = l.askRootKeys(ctx, id) // its earlier reply counts
		}
	})
}

// RefreshRootKeys asks the nodes that answer for root's default keys. It returns the present and
// removed nodes that have each key, by fingerprint.
func (l *Leader) RefreshRootKeys(ctx context.Context) map[string][]cluster.Name {
	task.ForEach(l.cfg.Raft.State().SortedNodes(), accessAtOnce, func(_ int, n *state.Node) {
		if l.push.contacts.getContact(n.UUID).Failures == 0 && !n.Flags.Offline {
			_ = l.askRootKeys(ctx, n.UUID) // its earlier keys count

			// The caller shows root's lines beside these keys, so the list of remaining access must know them, too.
			ctx, cancel := slack.WithTimeout(ctx, accessTimeout)
			defer cancel()
			_, _ = l.fetchKeyFiles(ctx, n.UUID)
		}
	})
	st := l.cfg.Raft.State()
	return access.Input{State: st, RootKeys: l.rootKeys.copyKeys(st)}.IndexRootKeys()
}

// listRootKeyWork names the nodes that answer, and that this master has yet to ask for the first time,
// and those whose keys it has yet to store.
func (l *Leader) listRootKeyWork(st *state.State) (list []pending.Work) {
	w := l.rootKeys
	w.mu.Lock()
	defer w.mu.Unlock()
	for id := range access.SelectUnstored(st, w.keys) {
		list = append(list, pending.Report(pending.Access, st.NameOf(id), "")...)
	}
	for _, n := range st.SortedNodes() {
		_, answers := l.findOccasion(n)
		_, known := w.keys[n.UUID]
		if last, asked := w.requests[n.UUID]; answers && !known && (!asked || last.running) {
			list = append(list, pending.Report(pending.Access, n.Name, "")...)
		}
	}
	return list
}
