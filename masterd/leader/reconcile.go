package leader

import (
	"context"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// reconcilePause is the pause between two rounds, unless wakeReconciler ends it.
const reconcilePause = time.Second

// runReconciler makes the cluster match the intent: it delivers the map to nodes that hold an
// older one, and certificates to candidates that lack them.
func (l *Leader) runReconciler(ctx context.Context) error {
	for {
		l.runEach(ctx, l.replaceMisdated, l.replaceForNodes, l.publishHead, l.updateLagging, l.recheckOfflineNodes,
			l.commitTick, l.ensureCredentials, l.promoteAgain, l.ensureIsolation, l.archiveJobs)
		if err := wake.Pause(ctx, l.chooseReconcilePause(), l.wake); err != nil {
			return err
		}
	}
}

// chooseReconcilePause returns the time until the next round. It is not shortened while a node does
// not answer, because the next delivery to it could then miss its round.
func (l *Leader) chooseReconcilePause() time.Duration {
	for id := range l.cfg.Raft.State().Nodes {
		if l.push.contacts.getContact(id).Failures > 0 {
			return reconcilePause
		}
	}
	return wake.Align(reconcilePause)
}

// ensureCredentials maintains keys and certificates, once those of this master are right.
func (l *Leader) ensureCredentials(ctx context.Context) {
	if l.renewOwnCert(ctx) {
		l.runEach(ctx, l.ensureKeys, l.ensureSSHKeys, l.ensureCertificates, l.ensureLocks)
	}
}

// publishHead publishes the newest committed map if the call that committed it ended before
// it could.
func (l *Leader) publishHead(ctx context.Context) {
	if !l.hasUnpublished() || l.signing.Load() > 0 || l.admissions.waiting.Load() > 0 { // they would all deliver it
		return
	}
	head := l.cfg.Raft.State().Head().Version
	d, err := l.signMaps(ctx, head)
	if err == nil {
		l.announceIfMissed(l.push.deliverToAll(l.nameRequest(ctx, d.at), d, nil))
	} else if ctx.Err() == nil {
		l.cfg.Log.Warn("a committed map is not published yet", zap.Stringer("version", head), zap.Error(err))
	}
}

// updateLagging delivers the newest map to the nodes that hold an older one, lack roster documents,
// or do not enforce all of it. It does not wait for nodes that were given up, or are offline. One
// that is back may know no address of any other node, if it has lost the roster.
func (l *Leader) updateLagging(ctx context.Context) {
	st := l.cfg.Raft.State()
	held := l.getPublishedMap()
	what := rpc.MapDelivery{Maps: []candmap.Envelope{held.Envelope}}.Shared() // a node says which documents it lacks
	var awaited []*state.Node
	for _, n := range st.SortedNodes() {
		c := l.push.contacts.getContact(n.UUID)
		waited := l.now().Sub(c.asked).Abs() // the clock may have been set back
		if !c.isBehind(held.At()) || waited < c.choosePause() || (n.Flags.Offline && waited < pushTimeout) {
			continue
		}
		if isUp := c.Failures == 0 || c.isSlow(held.At()); isUp && (l.push.isDelivering(n.UUID) || (l.admissions.waiting.Load() > 0 && !c.At.IsZero())) {
			continue // a second call would only make a busy node slower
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
	ack, err := l.push.deliverToNode(l.nameRequest(ctx, at), n.UUID, what)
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

// offlineRecheckPause is the time after which an offline node gets the map again.
const offlineRecheckPause = 30 * time.Second

// recheckOfflineNodes delivers the newest map again to the offline nodes that have confirmed it. They
// get no beacons, so nothing else would show that a restored disk has brought back an older map.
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

// runEach runs duties one after another. One that panics is logged, and the others go on.
// Otherwise every master would resign because of the same state.
func (l *Leader) runEach(ctx context.Context, duties ...func(context.Context)) {
	for _, duty := range duties {
		if err := task.ContainFunc(func() { duty(ctx) }); err != nil {
			l.cfg.Log.Error("a duty of the master has failed", zap.Error(err))
		}
	}
}

// reconcilerState is what the reconciler remembers of its rounds.
type reconcilerState struct {
	keyConfirmations keyConfirmations                  // what candidates reported of their keys
	certs            certWatch                         // the jobs that renew certificates
	locks            lockWatch                         // the locks of the candidates' data
	rotationQueued   time.Time                         // when a job was last queued to replace SSH keys
	rotationWait     time.Duration                     // how long the next one waits
	archived         time.Time                         // when old jobs were last looked for
	promotionQueued  map[cluster.NodeID]time.Time      // when a job was last queued to promote a node again
	isolationAsked   map[cluster.NodeID]time.Time      // when a node was last asked for its isolation
	overruledAudited map[cluster.NodeID]cluster.Digest // overruled maps that are in the audit log
	believed         map[cluster.NodeID]belief         // nodes that heard a time in the future
}

// wakeReconciler starts the next round of the reconciler at once.
func (l *Leader) wakeReconciler() { wake.Poke(l.wake) }
