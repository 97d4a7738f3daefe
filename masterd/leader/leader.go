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
	"rolekey/internal/slack"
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

// Leader is the master for one raft term. All that it starts ends with that term, and none of its
// fields is stored: the next Leader has the replicated state, and asks the nodes for the rest.
//
// Call Run once. After Ready has reported true, the other methods may be called concurrently. There
// is no lock for the whole Leader, so that a call to a slow node does not hold up unrelated work.
type Leader struct {
	// New sets these fields. The values that they point to do their own locking.
	cfg      Config
	calls    required.ByLeader           // the methods of cfg.Nodes that the released interface lacks
	push     *pusher                     // delivers maps and beacons, and holds the contacts
	clock    *clock                      // the time that the voters have confirmed
	access   *accessWatch                // the nodes' answers about remaining access
	rootKeys *rootKeyWatch               // root's default SSH keys on each node
	rotator  *rotator.Driver             // rotates the authorities for services
	work     func(context.Context) error // runs the jobs

	// Run sets term and former before it closes ready. They do not change afterwards.
	term   context.Context // ends with the term
	former cluster.NodeID  // the previous master, if that was another node
	ready  chan struct{}   // closed when a published map names this node as the master

	// Each of these channels wakes one loop. It buffers one signal, and senders do not block.
	wake    chan struct{} // start the next round of the reconciler
	sooner  chan struct{} // send a beacon
	signed  chan struct{} // make raft's voters follow the map, as after one was signed
	refused chan struct{} // read the voters' clocks, because one has refused a time

	newestRequest atomic.Pointer[mapRequest] // of the last map that this master committed
	signing       atomic.Int32               // counts the changes that collect the signatures of their maps
	workLocks

	// The state of single tasks; see their types.
	watch      nodeWatch
	unrecorded unrecorded
	running    runningClock
	restarts   restartQueues
	admissions admissions
	reconcilerState
}

// workLocks serialize work that must not overlap. Each is a channel of capacity 1: a send locks it,
// and a receive unlocks it. Unlike with a mutex, a caller can stop waiting when its context ends.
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
		cfg:       cfg,
		clock:     newClock(cfg.Now),
		ready:     make(chan struct{}),
		wake:      make(chan struct{}, 1),
		sooner:    make(chan struct{}, 1),
		signed:    make(chan struct{}, 1),
		workLocks: newLocks(),
		refused:   make(chan struct{}, 1),
		reconcilerState: reconcilerState{
			promotionQueued:  map[cluster.NodeID]time.Time{},
			isolationAsked:   map[cluster.NodeID]time.Time{},
			overruledAudited: map[cluster.NodeID]cluster.Digest{},
			believed:         map[cluster.NodeID]belief{},
		},
	}

	l.calls = requireCalls(cfg.Nodes, cfg.Log)
	l.push = newPusher(&l.cfg)
	l.access = newAccessWatch()
	l.rootKeys = newRootKeyWatch()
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
	watcher.Go(func() {
		if l.isStartStalled(ctx) {
			end(errStalled)
		}
	})
	defer watcher.Wait()
	defer end(errClosing)
	defer l.push.drainDeliveries() // watchClocks ends those that wait for signatures in vain
	err := l.runTerm(ctx)
	if cause, ok := errors.AsType[*voterclocks.Error](context.Cause(ctx)); ok {
		return cause
	}
	if errors.Is(context.Cause(ctx), errStalled) {
		return errors.Join(errStalled, err)
	}
	return err
}

// stallLimit is how long the beginning of a term may make no progress, besides the time for its writes.
const stallLimit = 12 * time.Second

var errStalled = errors.New("this node cannot begin its term as master")

// isStartStalled waits until the term has begun, and returns true if nothing is committed or published
// for too long before that. Whatever the cause is, another voter may not share it.
func (l *Leader) isStartStalled(ctx context.Context) bool {
	readProgress := func() [2]cluster.Version {
		return [2]cluster.Version{l.cfg.Raft.State().Head().Version, l.getPublishedMap().At()}
	}
	last, since := readProgress(), time.Now()
	for wake.Pause(ctx, time.Second, l.ready) == nil && !l.Ready() {
		if now := readProgress(); now != last {
			last, since = now, time.Now()
		} else if time.Since(since) > slack.Add(stallLimit)+4*l.cfg.Raft.Timing().Commit {
			return true
		}
	}
	return false
}

// runTerm begins the term, and runs the master's loops until ctx ends or one of them fails.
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
	g.Go("jobs", l.runJobs)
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
	meta := state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()}
	result, err := l.commitCommand(ctx, state.KindSetMaster, state.SetMaster{Node: l.cfg.Self}, meta)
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
	return l.publishWithin(ctx, v, briefPublishTimeout)
}

func (l *Leader) publishWithin(ctx context.Context, v cluster.Version, limit time.Duration) error {
	d, err := l.signMaps(ctx, v)
	if err != nil {
		return err
	}
	ended := make(chan struct{})
	if !l.push.startBackground(func() { defer close(ended); l.announceIfMissed(l.push.deliverToAll(ctx, d, nil)) }) {
		return errClosing
	}
	return wake.Pause(ctx, limit, ended)
}

// Now returns the time of the leader's clock, which a majority has confirmed.
func (l *Leader) Now() time.Time { return l.clock.readTime() }

func (l *Leader) now() time.Time { return l.Now() }

// getPublishedMap returns the newest map that this node can prove.
func (l *Leader) getPublishedMap() *candmap.Verified { return l.cfg.Keeper.View().Map }
