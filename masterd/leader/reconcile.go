package leader

import (
	"context"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// reconcilePause is the interval between two rounds of the reconciler. wakeReconciler cuts it short.
const reconcilePause = time.Second

// runReconciler repeatedly brings the cluster in line with the committed state, until ctx is done.
// Among other things, it delivers the newest map to nodes that hold an older one, and certificates to
// candidates that lack them.
func (l *Leader) runReconciler(ctx context.Context) error {
	for {
		l.runEach(ctx, l.replaceMisdated, l.replaceForNodes, l.publishHead, l.updateLagging, l.recheckOfflineNodes,
			l.ensureCredentials, l.auditOverruled)
		if !l.isParked() {
			l.runEach(ctx, l.commitTick, l.dropKeptAuthorities, l.ensureIsolation, l.archiveJobs)
		}
		if err := task.Pause(ctx, l.chooseReconcilePause(), l.wake); err != nil {
			return err
		}
	}
}

// chooseReconcilePause returns the delay until the reconciler's next round. Normally it shortens the
// delay with task.Align, so that the loops of this process wake up together. While calls to a node are
// failing, it returns the full delay. An early round could find the node's retry not yet due, and
// postpone the retry by a whole round.
func (l *Leader) chooseReconcilePause() time.Duration {
	for id := range l.cfg.Raft.State().Nodes {
		if l.push.contacts.getContact(id).Failures > 0 {
			return reconcilePause
		}
	}
	return task.Align(reconcilePause)
}

// ensureCredentials maintains the nodes' keys and certificates. If this master's own certificate has
// expired, it renews that first, and does nothing else until the renewal has succeeded.
func (l *Leader) ensureCredentials(ctx context.Context) {
	if !l.renewOwnCert(ctx) {
		return
	}
	l.runEach(ctx, l.ensureKeys)
	if !l.isParked() {
		l.runEach(ctx, l.ensureSSHKeys, l.ensureCertificates, l.ensureLocks)
	}
}

// publishHead publishes the newest committed map if it is still unpublished, which happens when the
// call that committed it ended early.
func (l *Leader) publishHead(ctx context.Context) {
	// If a change is collecting signatures or adding a node, leave the delivery to that change, so that
	// the map is not sent twice.
	if !l.hasUnpublished() || l.signing.Load() > 0 || l.joinDeliveries.waiting.Load() > 0 {
		return
	}
	head := l.cfg.Raft.State().Head().Version
	d, err := l.signMaps(ctx, head)
	if err == nil {
		l.announceIfMissed(l.push.deliverToAll(l.attachRequestID(ctx, d.at), d, nil))
	} else if ctx.Err() == nil {
		l.cfg.Log.Warn("a committed map is not published yet", zap.Stringer("version", head), zap.Error(err))
	}
}

// updateLagging delivers the newest map to the nodes that hold an older one, lack roster documents, or
// do not fully enforce their map. Nodes that are offline or keep failing are tried in the background.
// The master must keep trying, because such a node may come back without its roster (the list of
// nodes). The node then may not know the address of any node to ask for the map.
func (l *Leader) updateLagging(ctx context.Context) {
	st := l.cfg.Raft.State()
	held := l.getPublishedMap()
	// Send the map without roster documents. Each node lists the documents that it lacks in its reply.
	what := rpc.MapDelivery{Maps: []candmap.Envelope{held.Envelope}}.Shared()

	var awaited []*state.Node
	for _, n := range st.SortedNodes() {
		c := l.push.contacts.getContact(n.UUID)
		waited := l.now().Sub(c.asked).Abs() // Abs, because the clock may have been set back
		if !c.isBehind(held.At()) || waited < c.choosePause() || (n.Flags.Offline && waited < pushTimeout) {
			continue
		}

		if isUp := c.Failures == 0 || c.isSlow(held.At()); isUp && (l.push.isDelivering(n.UUID) || (l.joinDeliveries.waiting.Load() > 0 && !c.At.IsZero())) {
			continue // a delivery is already under way, and a second one would only slow a busy node down
		}

		l.push.contacts.noteAttempt(n.UUID, l.now())
		if c.isGivenUp() || n.Flags.Offline {
			l.push.startBackground(func() { l.updateNode(ctx, n, held.At(), what) })
		} else {
			awaited = append(awaited, n)
		}
	}

	task.ForEach(awaited, task.Unlimited, func(_ int, n *state.Node) { l.updateNode(ctx, n, held.At(), what) })
}

func (l *Leader) updateNode(ctx context.Context, n *state.Node, at cluster.Version, what rpc.MapDelivery) {
	ack, err := l.push.deliverToNode(l.attachRequestID(ctx, at), n.UUID, what)
	switch {
	case err != nil:
		l.cfg.Log.Debug("node is behind and does not take the map", zap.String("node", string(n.Name)), zap.Error(err))
		return
	case !ack.EnforcesMap():
		l.cfg.Log.Warn("node holds the map and does not follow all of it", zap.String("node", string(n.Name)), zap.Strings("problems", ack.Faults.ListTexts()))
		return
	}
	l.cfg.Log.Info("node caught up", zap.String("node", string(n.Name)), zap.Stringer("version", at))
}

// offlineRecheckPause is the interval at which the newest map is sent again to an offline node that has
// already confirmed it.
const offlineRecheckPause = 30 * time.Second

// recheckOfflineNodes delivers the newest map again to the offline nodes that have already confirmed
// it. Offline nodes get no beacons, so the master would otherwise not notice if restoring a node's disk
// had brought back an older map.
func (l *Leader) recheckOfflineNodes(ctx context.Context) {
	held := l.getPublishedMap()
	for id, n := range l.cfg.Raft.State().Nodes {
		if !n.Flags.Offline {
			continue
		}
		c := l.push.contacts.getContact(id)
		if !c.isBehind(held.At()) && l.now().Sub(c.asked).Abs() >= offlineRecheckPause {
			l.push.contacts.noteAttempt(id, l.now())
			l.push.startBackground(func() { l.push.redeliverMap(ctx, id, held.Envelope) })
		}
	}
}

// runEach runs duties one after another. If a duty panics, runEach logs that and continues with the
// next. Otherwise a replicated state that triggers the panic would make every master resign in turn.
func (l *Leader) runEach(ctx context.Context, duties ...func(context.Context)) {
	for _, duty := range duties {
		if err := task.ContainFunc(func() { duty(ctx) }); err != nil {
			l.cfg.Log.Error("a duty of the master has failed", zap.Error(err))
		}
	}
}

// reconcilerState is the state that the reconciler keeps between its rounds.
type reconcilerState struct {
	keyConfirmations keyConfirmations                  // the last key check of each candidate
	certs            certWatch                         // scheduling of certificate renewal jobs
	locks            lockWatch                         // scheduling of autolock checks and jobs
	rotationQueued   time.Time                         // when a job was last queued to replace SSH keys
	rotationWait     time.Duration                     // minimum delay before the next SSH key job
	archived         time.Time                         // when archiveJobs last checked for old jobs
	isolationAsked   map[cluster.NodeID]time.Time      // when ensureIsolation last tried each node
	overruledAudited map[cluster.NodeID]cluster.Digest // by node, hash of the pre-recovery map last logged for audit
	replacedFor      map[cluster.NodeID]mapReplacement // nodes for which a future-dated map was replaced
}

// wakeReconciler starts the next round of the reconciler at once.
func (l *Leader) wakeReconciler() { task.Poke(l.wake) }
