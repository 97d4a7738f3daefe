package leader

import (
	"context"
	"maps"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/health"
	"rolekey/masterd/state"
)

// Timing of the health checks between beacons. Nodes answer a beacon only three times per lease. To
// notice problems sooner without extra traffic, the master watches its open connections and raft's
// heartbeats. It rechecks a node with a call only if these contradict the node's last answer, or if
// that answer reported a fault.
const (
	watchRound = time.Second

	// recheckPause is the minimum interval between two rechecks of a node. The interval grows to a
	// quarter of the time for which the problem has lasted.
	recheckPause = 2 * time.Second

	recheckLimit = 32 // maximum number of nodes rechecked in one round
	masterdGrace = 10 * time.Second

	// unlockGrace is the time allowed for the job that gives a candidate its SSH key after the
	// candidate was unlocked.
	unlockGrace = time.Minute

	// storingWithin is the longest that raft waits before it sends the log to a server that has become
	// reachable again.
	storingWithin = 20 * time.Second
)

// recheckReason is a reason to call a node before the next beacon.
type recheckReason int

const (
	noRecheck recheckReason = iota
	lostConnection
	noAnswer
	masterdSilent // masterd does not answer raft; it may be locked, or the whole node may be down
	masterdBack   // masterd answers raft again, although the node last reported it as locked
	reportedFault
)

// watched holds what the master's health checks have observed about one node.
type watched struct {
	enforced cluster.Version

	answering   bool      // the node's masterd answers raft
	heard       bool      // masterd has answered at least once since the node became a candidate
	raftChanged time.Time // when the field answering last changed; zero if the node is not a candidate
	locked      time.Time // when the node's masterd was last seen to be locked

	reason             recheckReason
	reasonSince, asked time.Time
}

// nodeWatch holds the observations that watchNodes has made about each node.
type nodeWatch struct {
	mu    sync.Mutex
	began time.Time
	nodes map[cluster.NodeID]watched
}

// watchNodes keeps each node's Contact up to date between beacons, until ctx is done. It sends the map
// again to nodes whose health may have changed, to get a new acknowledgement.
func (l *Leader) watchNodes(ctx context.Context) error {
	for {
		for _, id := range l.selectRechecks(l.cfg.Raft.State(), time.Now()) {
			env := l.getPublishedMap().Envelope
			l.push.startBackground(func() { l.push.redeliverMap(ctx, id, env) })
		}
		if err := task.Pause(ctx, l.watch.choosePause(), nil); err != nil {
			return err
		}
	}
}

// choosePause returns the delay until the next round of watchNodes. Normally it shortens the delay with
// task.Align, so that the loops of this process wake up together. While a node needs to be checked
// again, it returns the full delay. An early round could find that check not yet due, and postpone the
// check by a whole round.
func (w *nodeWatch) choosePause() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, seen := range w.nodes {
		if seen.reason != noRecheck {
			return watchRound
		}
	}
	return task.Align(watchRound)
}

// selectRechecks updates the observations of all nodes, and returns up to recheckLimit nodes that are
// due for a recheck.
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
	case n.Flags.Offline || l.getPublishedMap().At().Newer(c.Ack.Version) || !c.enforcesMap():
		// The reconciler takes care of nodes that are offline or behind; see updateLagging.
		return noRecheck
	case c.Failures > 0:
		return noAnswer
	case l.cfg.Nodes.HasLostConnection(n.UUID, l.now().Sub(c.At)):
		return lostConnection
	case c.Ack.MasterdLocked && masterd == health.MasterdWorks:
		return masterdBack
	case c.Ack.MasterdLocked:
		return noRecheck
	case masterd == health.MasterdSilent:
		return masterdSilent
	case c.Ack.SSHMissing || c.Ack.KeysProblem != "" || len(c.Ack.Denied) > 0 || c.Ack.TooFewAnswers || c.Ack.Audit.HasFailingLog():
		return reportedFault
	}
	return noRecheck
}

// isUnlocking reports whether the candidate may have been unlocked within the last unlockGrace. The
// master does not see every unlock: a candidate may unlock itself, or may have been unlocked before
// this term began. So the result is also true if the candidate's masterd has recently started or
// stopped answering raft.
func (w watched) isUnlocking(now time.Time) bool {
	return now.Sub(w.locked) < unlockGrace || now.Sub(w.raftChanged) < unlockGrace
}

func (w watched) isDue(now time.Time) bool {
	return w.reason != noRecheck && now.Sub(w.asked) >= max(recheckPause, now.Sub(w.reasonSince)/4)
}
