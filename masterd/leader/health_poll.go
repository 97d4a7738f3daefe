package leader

import (
	"context"
	"maps"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/state"
)

// Nodes answer the master three times in a lease. To know their health sooner, the master
// watches what costs no traffic: its open connections and raft's heartbeats. It calls a node
// only if these contradict the node's last answer, or if that answer reported a fault.
const (
	watchRound    = time.Second
	recheckPause  = 2 * time.Second // at least; it grows to a quarter of the age of the reason
	recheckLimit  = 32              // calls in a round
	masterdGrace  = 10 * time.Second
	unlockGrace   = time.Minute      // for the job that gives an unlocked candidate its SSH key
	storingWithin = 20 * time.Second // raft's longest pause before it sends the log to a server that is back
)

// recheckReason is a reason to call a node before the next beacon.
type recheckReason int

const (
	noRecheck recheckReason = iota
	lostConnection
	noAnswer
	masterdSilent // it may be locked, or the whole node may be gone
	masterdBack   // the node said that it is locked
	reportedFault
)

// watched is what the master has seen of a node.
type watched struct {
	enforced cluster.Version

	answering   bool      // its masterd
	heard       bool      // since it became a candidate
	raftChanged time.Time // when answering changed; zero: it is no candidate
	locked      time.Time // when it was last seen to be locked

	reason             recheckReason
	reasonSince, asked time.Time
}

// nodeWatch holds the results of the rounds of watchNodes.
type nodeWatch struct {
	mu    sync.Mutex
	began time.Time
	nodes map[cluster.NodeID]watched
}

// watchNodes keeps the contacts up to date between two beacons.
func (l *Leader) watchNodes(ctx context.Context) error {
	for {
		for _, id := range l.selectRechecks(l.cfg.Raft.State(), time.Now()) {
			env := l.getPublishedMap().Envelope
			l.push.startBackground(func() { l.push.redeliverMap(ctx, id, env) })
		}
		if err := task.Pause(ctx, l.watch.choosePause()); err != nil {
			return err
		}
	}
}

// choosePause returns the time until the next round. It is not shortened while a node is to be
// called again, because the call could then miss its round.
func (w *nodeWatch) choosePause() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, seen := range w.nodes {
		if seen.reason != noRecheck {
			return watchRound
		}
	}
	return wake.Align(watchRound)
}

// selectRechecks looks at all nodes, and returns those that are to be called now.
func (l *Leader) selectRechecks(st *state.State, now time.Time) (ids []cluster.NodeID) {
	w := &l.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.nodes == nil {
		w.nodes = map[cluster.NodeID]watched{}
		w.began = l.now()
	}
	maps.DeleteFunc(w.nodes, func(id cluster.NodeID, _ watched) bool { return st.Node(id) == nil })
	for id, n := range st.Nodes {
		seen := l.updateWatched(n, w.nodes[id], now)
		if seen.isDue(now) && len(ids) < recheckLimit {
			ids = append(ids, id)
			seen.asked = now
		}
		w.nodes[id] = seen
	}
	return ids
}

func (l *Leader) updateWatched(n *state.Node, seen watched, now time.Time) watched {
	c := l.push.contacts.getContact(n.UUID)
	if c.enforcesMap() && c.Ack.Version.Newer(seen.enforced) {
		seen.enforced = c.Ack.Version
	}
	seen = l.observeMasterd(n, seen, now)
	if c.Ack.MasterdLocked {
		seen.locked = now
	}
	if d := l.findRecheckReason(n, &c, seen.rateMasterd(now)); d != seen.reason {
		seen.reason, seen.reasonSince = d, now
	}
	return seen
}

func (l *Leader) observeMasterd(n *state.Node, seen watched, now time.Time) watched {
	if !n.Flags.MasterCandidate {
		seen.answering = false
		seen.heard = false
		seen.raftChanged = time.Time{}
		return seen
	}
	answering := n.UUID == l.cfg.Self || l.cfg.Raft.IsAnswering(l.findServerID(n.UUID))
	if answering != seen.answering || seen.raftChanged.IsZero() {
		seen.answering = answering
		seen.heard = seen.heard || answering
		seen.raftChanged = now
	}
	return seen
}

func (w watched) rateMasterd(now time.Time) health.Masterd {
	switch {
	case w.answering:
		return health.MasterdWorks
	case w.heard || (!w.raftChanged.IsZero() && now.Sub(w.raftChanged) > masterdGrace):
		return health.MasterdSilent
	}
	return health.MasterdUnknown
}

func (l *Leader) findRecheckReason(n *state.Node, c *Contact, masterd health.Masterd) recheckReason {
	switch {
	case n.Flags.Offline || l.getPublishedMap().At().Newer(c.Ack.Version) || !c.enforcesMap(): // updateLagging calls it
		return noRecheck
	case c.Failures > 0:
		return noAnswer
	case l.calls.HasLostConnection(n.UUID, l.now().Sub(c.At)):
		return lostConnection
	case c.Ack.MasterdLocked && masterd == health.MasterdWorks:
		return masterdBack
	case c.Ack.MasterdLocked:
		return noRecheck
	case masterd == health.MasterdSilent:
		return masterdSilent
	case c.Ack.SSHMissing || c.Ack.KeysProblem != "" || len(c.Ack.Denied) > 0 || c.Ack.TooFewAnswers:
		return reportedFault
	}
	return noRecheck
}

// isUnlocking reports whether a candidate may have been unlocked a moment ago. The master does not
// see the lock of one that unlocks itself, or that was unlocked before its term began.
func (w watched) isUnlocking(now time.Time) bool {
	return now.Sub(w.locked) < unlockGrace || now.Sub(w.raftChanged) < unlockGrace
}

func (w watched) isDue(now time.Time) bool {
	return w.reason != noRecheck && now.Sub(w.asked) >= max(recheckPause, now.Sub(w.reasonSince)/4)
}
