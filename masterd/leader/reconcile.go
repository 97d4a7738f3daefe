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

// reconcilePause is the pause between two rounds, unless poke ends it.
const reconcilePause = time.Second

// reconcile makes the cluster match the intent: it delivers the map to nodes that hold an
// older one, and certificates to candidates that lack them.
func (l *Leader) reconcile(ctx context.Context) error {
	for {
		l.runEach(ctx, l.replaceMisdated, l.replaceForNodes, l.publishHead, l.catchUp, l.ensureAll, l.promoteAgain, l.archiveJobs)
		timer := time.NewTimer(reconcilePause)
		select {
		case <-l.wake:
		case <-timer.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		timer.Stop()
	}
}

// ensureAll looks after keys and certificates, once those of this master are right.
func (l *Leader) ensureAll(ctx context.Context) {
	if l.renewOwn(ctx) {
		l.runEach(ctx, l.ensureKeys, l.ensureSSHKeys, l.ensureCertificates, l.ensureLocks, l.ensureAuthorities)
	}
}

// publishHead publishes the newest committed map if the call that committed it ended before
// it could.
func (l *Leader) publishHead(ctx context.Context) {
	if !l.unpublished() {
		return
	}
	head := l.cfg.Raft.State().Head().Version
	d, err := l.prove(ctx, head)
	if err == nil {
		l.push.toAll(ctx, d, nil)
	} else if ctx.Err() == nil {
		l.cfg.Log.Warn("a committed map is not published yet", zap.Stringer("version", head), zap.Error(err))
	}
}

// catchUp delivers the newest map to the nodes that hold an older one, lack roster documents,
// or do not enforce all of it. It does not wait for nodes that were given up, or are offline. One
// that is back may know no address of any other node, if it has lost the roster.
func (l *Leader) catchUp(ctx context.Context) {
	st, held := l.cfg.Raft.State(), l.held()
	what := rpc.MapDelivery{Maps: []candmap.Envelope{held.Envelope}}.Shared() // a node says which documents it lacks
	var all task.Fanout
	for _, n := range st.SortedNodes() {
		c := l.push.reach.of(n.UUID)
		behind := held.At().Newer(c.Ack.Version) || len(c.Ack.Missing) > 0 || !c.enforces()
		waited := l.now().Sub(c.asked)
		if !behind || waited < c.rest() || n.Flags.Offline && waited < pushTimeout {
			continue
		}
		l.push.reach.asking(n.UUID, l.now())
		one := func() { l.catchUpOne(ctx, n, held.At(), what) }
		if c.givenUp() || n.Flags.Offline {
			l.push.start(one)
		} else {
			all.Go(one)
		}
	}
	all.Wait()
}

func (l *Leader) catchUpOne(ctx context.Context, n *state.Node, at cluster.Version, what rpc.MapDelivery) {
	ack, err := l.push.toOne(ctx, n.UUID, what)
	switch {
	case err != nil:
		l.cfg.Log.Debug("node is behind and does not take the map", zap.String("node", string(n.Name)), zap.Error(err))
		return
	case !enforces(ack):
		l.cfg.Log.Warn("node holds the map and does not follow all of it", zap.String("node", string(n.Name)), zap.Strings("problems", ack.Problems))
		return
	}
	l.cfg.Log.Info("node caught up", zap.String("node", string(n.Name)), zap.Stringer("version", at))
}
