// Package leader does the work of the elected master.
//
// A Leader commits every change as one raft entry, which holds the intent and the
// candidate map that follows from it. It collects the signatures of a majority of the
// voters on that map, and delivers the map to all nodes. It confirms the newest map by
// beacons, runs the jobs, and makes the nodes match the intent.
//
// A map is published only after it is committed. The next Leader completes what this one
// has begun. A Leader that cannot commit stops leading.
package leader

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/masterd/consensus"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/jobtable"
	"rolekey/masterd/internal/required"
	"rolekey/masterd/internal/rotator"
	"rolekey/masterd/internal/voterclocks"
	"rolekey/masterd/signer"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Config is what a leader works with.
type Config struct {
	Raft    *consensus.Node
	Self    cluster.NodeID
	Keeper  *candmap.Keeper // holds the maps that this node can prove
	Nodes   Nodes
	Access  AccessFetcher             // nil: the nodes are asked as those of 0.2.0 are
	Own     OwnCert                   // nil: this node's certificate is not renewed here
	Evicted func(cluster.NodeID) bool // whether root on this node has evicted another; nil: nobody
	Now     func() time.Time
	Audit   *audit.Log
	Log     *zap.Logger
}

// Leader is the master for one raft term. All that it starts ends with that term.
type Leader struct {
	cfg        Config
	calls      required.ByLeader // the other methods of cfg.Nodes
	push       *pusher
	clock      *clock
	access     *accessWatch
	rootKeys   *rootKeyWatch
	rotator    *rotator.Driver
	unrecorded unrecorded
	work       func(context.Context) error // runs the jobs

	term    context.Context // ends with the term
	ready   chan struct{}   // closed when this node has named itself master
	wake    chan struct{}   // starts the next round of the reconciler at once
	sooner  chan struct{}   // asks for a beacon at once
	signed  chan struct{}   // tells that a map was signed
	refused chan struct{}   // tells that a voter has refused a time
	former  cluster.NodeID  // the previous master, if that was another node
	watch   nodeWatch

	newestRequest atomic.Pointer[mapRequest] // of the last map that this master committed

	running  runningClock
	restarts restartQueues
	workLocks
	admissions admissions
	signing    atomic.Int32 // counts the changes that collect the signatures of their maps
	reconcilerState
}

// workLocks are locks for work that must be done one at a time. A caller can stop waiting for
// them.
type workLocks struct {
	publishing chan struct{} // collect signatures of maps
	delivering chan struct{} // deliver the map of a new node
	moving     chan struct{} // give and take votes
	pinning    chan struct{} // change the pins of certificates
	admitting  chan struct{} // run the hooks for a new node
}

func newLocks() workLocks {
	one := func() chan struct{} { return make(chan struct{}, 1) }
	return workLocks{one(), one(), one(), one(), one()}
}

// New makes a leader; Run runs it once.
func New(cfg Config) *Leader {
	l := &Leader{
		cfg: cfg, clock: newClock(cfg.Now), ready: make(chan struct{}), wake: make(chan struct{}, 1), sooner: make(chan struct{}, 1), signed: make(chan struct{}, 1), workLocks: newLocks(),
		refused:         make(chan struct{}, 1),
		reconcilerState: reconcilerState{promotionQueued: map[cluster.NodeID]time.Time{}, isolationAsked: map[cluster.NodeID]time.Time{}, overruledAudited: map[cluster.NodeID]cluster.Digest{}, believed: map[cluster.NodeID]belief{}},
	}
	l.calls = requireCalls(cfg.Nodes, cfg.Log)
	l.push, l.access, l.rootKeys = newPusher(&l.cfg), newAccessWatch(), newRootKeyWatch()
	l.rotator = rotator.New(worker{cfg.Nodes, l})
	l.rotator.IsReachable = l.isReachable
	l.work = engine.New(worker{cfg.Nodes, l}, jobtable.Table, cfg.Log.Named("jobs")).Run
	return l
}

// Ready reports whether a published map names this node as the master.
func (l *Leader) Ready() bool {
	select {
	case <-l.ready:
		return true
	default:
		return false
	}
}

// Run leads until ctx ends or something fails; then raft elects again.
func (l *Leader) Run(ctx context.Context) error {
	ctx, end := context.WithCancelCause(ctx)
	var watcher task.Fanout
	watcher.Go(func() { end(l.watchClocks(ctx)) })
	defer watcher.Wait()
	defer end(errClosing)
	defer l.push.drainDeliveries() // watchClocks ends those that wait for signatures in vain
	err := l.runTerm(ctx)
	if cause, ok := errors.AsType[*voterclocks.Error](context.Cause(ctx)); ok {
		return cause
	}
	return err
}

func (l *Leader) runTerm(ctx context.Context) error {
	l.term = ctx
	if err := l.beginTerm(ctx); err != nil {
		return fmt.Errorf("begin the term as master: %w", err)
	}
	close(l.ready)
	defer l.auditTerm()()
	g := task.New(ctx)
	g.Go("beacons", l.sendBeacons)
	g.Go("reconcile", l.runReconciler)
	g.Go("health", l.watchNodes)
	g.Go("voters", l.moveVoters)
	g.Go("recovery", l.collectOverruled)
	g.Go("level", l.followLevel)
	g.Go("access", l.followAccess)
	g.Go("root keys", l.followRootKeys)
	g.Go("authorities", l.rotateAuthorities)
	g.Go("services", func(ctx context.Context) error { return l.rotator.FollowServices(ctx, l.cfg.Raft.Watch) })
	if !l.former.IsZero() {
		g.Go("hooks", func(ctx context.Context) error { l.runFailoverHooks(ctx, l.former); return nil })
	}
	g.Go("jobs", l.work)
	return g.Wait()
}

// briefPublishTimeout bounds how long a new master waits for nodes to take a map. The node of
// the old master may be dead.
const briefPublishTimeout = 500 * time.Millisecond

// beginTerm publishes the maps that an earlier master committed and did not publish. Then
// it has a majority confirm this node's clock, and publishes a map that names this node
// master.
func (l *Leader) beginTerm(ctx context.Context) error {
	if err := l.cfg.Raft.Barrier(ctx); err != nil {
		return err
	}
	st := l.cfg.Raft.State()
	if !st.Founded() {
		return fmt.Errorf("the log holds no cluster")
	}
	if head := st.Head().Version; head.Newer(l.getPublishedMap().At()) {
		l.cfg.Log.Info("completing unpublished map versions", zap.Stringer("head", head))
		if err := l.completeHead(ctx, st); err != nil {
			return err
		}
	}
	// A majority must confirm the clock before anything is committed with its time.
	switch env, err := l.makeFirstBeacon(ctx); {
	case errors.Is(err, signer.ErrClockOnly):
		l.cfg.Log.Warn("voters have evicted the master that the map names: there is no beacon before the next map")
	case err != nil:
		return err
	case l.wasSilent():
		l.endSilence(ctx, env)
	default:
		l.push.startBackground(func() { l.deliverBeacon(ctx, env, beaconTimeout) })
	}
	if st.Master == l.cfg.Self {
		return nil
	}
	result, err := l.commitCommand(ctx, state.KindSetMaster, state.SetMaster{Node: l.cfg.Self}, state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()})
	if err != nil {
		return err
	}
	l.former = st.Master
	l.cfg.Raft.Kick()
	return l.publishBriefly(ctx, result.Version)
}

// completeHead publishes the newest map that an earlier master committed. If that map
// names an evicted master, it is signed but not delivered: the next one, which names this
// node, follows at once.
func (l *Leader) completeHead(ctx context.Context, st *state.State) error {
	if !l.isEvicted(st.Master) {
		return l.publishBriefly(ctx, st.Head().Version)
	}
	_, err := l.signMaps(ctx, st.Head().Version)
	return err
}

// isEvicted reports whether root on this node has evicted a candidate.
func (l *Leader) isEvicted(id cluster.NodeID) bool { return l.cfg.Evicted != nil && l.cfg.Evicted(id) }

// publishBriefly publishes a map, and waits at most briefPublishTimeout for the nodes.
func (l *Leader) publishBriefly(ctx context.Context, v cluster.Version) error {
	d, err := l.signMaps(ctx, v)
	if err != nil {
		return err
	}
	ended := make(chan struct{})
	if !l.push.startBackground(func() { defer close(ended); l.push.deliverToAll(ctx, d, nil) }) {
		return errClosing
	}
	return wake.Pause(ctx, briefPublishTimeout, ended)
}

// Now returns the time of the leader's clock, which a majority has confirmed.
func (l *Leader) Now() time.Time { return l.clock.readTime() }

func (l *Leader) now() time.Time { return l.Now() }

// getPublishedMap returns the newest map that this node can prove.
func (l *Leader) getPublishedMap() *candmap.Verified { return l.cfg.Keeper.View().Map }
