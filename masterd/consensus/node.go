package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"golang.org/x/sync/semaphore"
	"golang.org/x/sync/singleflight"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// Timing holds raft's time limits. They determine how soon a dead master is replaced, and
// how long a healthy one may pause without losing its leadership.
type Timing struct {
	Heartbeat   time.Duration // how long a follower hears nothing before it starts an election
	Election    time.Duration
	LeaderLease time.Duration // a leader steps down after this time without a majority
	Commit      time.Duration // how far a follower may be behind while the cluster is idle
	Hung        time.Duration // a leader whose disk hangs for so long is replaced
}

// DefaultTiming keeps a master that is silent for up to two seconds because its
// machine is busy. A killed master is replaced within one second (see watchLeader), and
// one that lost power or network within two to seven.
var DefaultTiming = Timing{
	Heartbeat:   2 * time.Second,
	Election:    2 * time.Second,
	LeaderLease: 2 * time.Second,
	Commit:      400 * time.Millisecond,
	Hung:        5 * time.Second,
}

// outstanding limits the proposals that wait for their commit. Raft writes those that
// wait for the disk together. It must stay below TrailingLogs; see hashicorp/raft#697.
const outstanding = 64

// logCache is the number of decrypted entries in memory, for sending them to the
// followers.
const logCache = 128

// Config configures a Node.
type Config struct {
	ID        raft.ServerID
	Logs      raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	Sender    Sender
	Hooks     Hooks
	Timing    Timing // zero: DefaultTiming
	Logger    hclog.Logger
	// Held is the hash of the newest map that this node holds. A majority has signed it, so all
	// entries up to it are committed.
	Held cluster.Digest
	// Fatal is called when the node must not continue: after an unknown command, or if the
	// leader's disk or a transfer of its leadership hangs. It must not block.
	Fatal func(error)
}

// Node is the raft server of this candidate. All methods may be called concurrently.
//
// Raft assumes that all servers are honest, but root on one voter may be hostile. So Node checks
// each message before raft sees it (handle.go): a leader needs the support of a majority
// (support.go), committed entries cannot be replaced (committed.go), and no voter can use up the
// terms (terms.go) or force elections without pause (elect.go).
//
// A leader whose own disk hangs must not stay, because nothing could be revoked (watchdog.go). If the
// other voters' disks fail, it stays, because no successor could commit either.
type Node struct {
	cfg       Config
	raft      *raft.Raft
	transport *Transport
	fsm       *fsm
	history   *history
	handing   atomic.Int32        // number of running leadership transfers
	left      chan cluster.NodeID // nodes that closed a connection
	lost      atomic.Value        // raft.ServerID: the leader that this node has found gone, or ""
	elections *semaphore.Weighted // held while a message may begin a new term, see campaignAfter
	floor     uint64              // how far the log was committed when this node started
	began     time.Time
	pacing    sync.Mutex // held while raft is set, or its timeouts are

	transferEnded atomic.Pointer[time.Time] // of the last transfer, until raft has accepted an entry again

	kept    atomic.Uint64 // the commit index that this node has stored last
	commits chan struct{} // more than that is committed

	votes          *voteStore
	followed       atomic.Pointer[Office] // the newest leader that this node has followed
	before         Office                 // the same, before this node started
	transferTarget atomic.Pointer[Office] // to whom this leader hands over, and the term that ends
	asking         singleflight.Group     // questions about leaders
	liars          *pauses                // servers that contradicted what is committed
	claims         *pauses                // servers that ended a term
	unsupported    *pauses                // leaders without a majority
	absent         *pauses                // masters that do not answer

	refused    atomic.Pointer[refusal] // the last one, or nil
	led        timestamp               // this node led, or heard from its leader
	campaigned timestamp               // it stored a term or a vote for its own election
	probes     atomic.Int32            // writes of the commit index that have not ended

	proposing *semaphore.Weighted // limits concurrent proposals, see Propose
	closing   atomic.Bool         // no more proposals are accepted
	watchdog  sync.WaitGroup
	stop      context.CancelFunc
}

// New starts raft on the given stores. If the disk is full, it waits for room.
func New(cfg Config) (*Node, error) { return Open(context.Background(), cfg) }

// Open does the same, and waits for room only until ctx ends.
func Open(ctx context.Context, cfg Config) (*Node, error) {
	if cfg.Timing == (Timing{}) {
		cfg.Timing = DefaultTiming
	}

	life, stop := context.WithCancel(context.Background())
	n := &Node{
		cfg:       cfg,
		transport: NewTransport(cfg.ID, cfg.Sender),
		fsm:       newFSM(cfg.Fatal),
		stop:      stop,
		proposing: semaphore.NewWeighted(outstanding),
		left:      make(chan cluster.NodeID, 8),
		elections: semaphore.NewWeighted(allElections),
		commits:   make(chan struct{}, 1),
		began:     time.Now(),
		before:    loadLeader(cfg.Stable),
	}

	n.votes = newVoteStore(n.newRetryingStore(life))
	n.votes.stored = n.noteVoteWrite
	n.transport.allowance = n.allowForWrites
	n.transport.keepsTerm = n.keepsTerm
	n.setPauses(cfg.Timing.Election)
	n.transport.hooks = cfg.Hooks
	n.transport.terms.refused = cfg.Hooks.TermRefused
	n.transport.checkHigherTerm = n.checkHigherTerm
	n.transport.handing = n.setTransferTarget

	logs, err := raft.NewLogCache(logCache, cfg.Logs)
	if err != nil {
		stop()
		return nil, fmt.Errorf("start raft: %w", err)
	}

	n.history = newHistory(logs, cfg.Snapshots)
	if done, err := cfg.Stable.GetUint64(keyCommitted); err == nil { // the error is "not found"
		n.floor = min(done, n.history.start.Index)
	}
	n.floor = n.history.findIndexOfMap(cfg.Held, n.floor)
	n.kept.Store(n.floor)

	started, err := n.startRaft(ctx, logs)
	if err != nil {
		stop()
		return nil, fmt.Errorf("start raft: %w", err)
	}

	n.pacing.Lock()
	n.raft = started
	n.pacing.Unlock()
	n.adjustTimeouts()

	n.watchdog.Go(func() { n.restoreTimeouts(life) })
	n.watchdog.Go(func() { n.watchDisk(life) })
	n.watchdog.Go(func() { n.watchLeader(life) })
	return n, nil
}

// startRaft starts raft. If ctx ends first, raft continues without having stored its term, so it
// must not send any message.
func (n *Node) startRaft(ctx context.Context, logs raft.LogStore) (*raft.Raft, error) {
	started := context.AfterFunc(ctx, func() {
		_ = n.transport.Close() // only cancels
		n.stop()
	})
	r, err := raft.NewRaft(raftConfig(n.cfg), n.fsm, logs, n.votes, n.cfg.Snapshots, n.transport)
	if err != nil || started() {
		return r, err
	}
	return nil, errors.Join(context.Cause(ctx), r.Shutdown().Error())
}

func raftConfig(cfg Config) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = cfg.ID
	c.HeartbeatTimeout = cfg.Timing.Heartbeat
	c.ElectionTimeout = cfg.Timing.Election
	c.LeaderLeaseTimeout = cfg.Timing.LeaderLease
	c.CommitTimeout = cfg.Timing.Commit
	c.MaxAppendEntries = 16
	c.TrailingLogs = 256
	c.SnapshotThreshold = 512
	c.SnapshotInterval = 2 * time.Minute
	c.ShutdownOnRemove = false // the candidate map decides who takes part
	c.NoLegacyTelemetry = true
	c.Logger = cfg.Logger
	return c
}

// Close stops raft. The log stays on disk.
func (n *Node) Close() error {
	n.stop()
	_ = n.transport.Close() // only cancels
	end := time.Now().Add(settleLimit)
	n.drainProposals(end)
	n.awaitApplied(end)
	err := n.awaitFuture(context.Background(), n.raft.Shutdown())
	n.watchdog.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), settleLimit)
	defer cancel()
	if n.findCommitIndex() != n.floor {
		_ = n.storeCommitIndex(ctx) // without it, the next run knows less of what is committed
	}
	return err
}

// How long Close waits for entries that are being committed or applied.
const (
	settleLimit = 200 * time.Millisecond
	settlePause = time.Millisecond
)

// drainProposals refuses new proposals, and waits for the results of the running ones.
func (n *Node) drainProposals(end time.Time) {
	n.closing.Store(true)
	ctx, cancel := context.WithDeadline(context.Background(), end)
	defer cancel()
	if n.proposing.Acquire(ctx, outstanding) == nil {
		n.proposing.Release(outstanding)
	}
}

// awaitApplied waits until all committed entries are applied. Otherwise raft would never answer
// callers that wait for these entries when it shuts down. It does not wait for commits on
// a follower, which learns of none after its transport has closed; the wait would only
// delay the destruction of its keys.
func (n *Node) awaitApplied(end time.Time) {
	// why-sleep: raft has no event for an applied entry.
	for ; time.Now().Before(end); time.Sleep(settlePause) {
		s := n.raft.Stats()
		settled := s["last_log_index"] == s["commit_index"] || n.raft.State() != raft.Leader
		if settled && s["fsm_pending"] == "0" && s["applied_index"] == s["commit_index"] {
			return
		}
	}
}

// ID returns the name of this server.
func (n *Node) ID() raft.ServerID { return n.cfg.ID }

// State returns the state after the last entry that this node has applied.
func (n *Node) State() *state.State { return n.fsm.current.Load() }

// Watch returns a channel that closes at the next change of State.
func (n *Node) Watch() <-chan struct{} { return n.fsm.watchState() }

// Term returns raft's current term.
func (n *Node) Term() uint64 { return n.raft.CurrentTerm() }

// LastIndex returns the index of the newest entry on disk.
func (n *Node) LastIndex() uint64 { return n.raft.LastIndex() }

// Leads reports whether this node is leader.
func (n *Node) Leads() bool { return n.raft.State() == raft.Leader }

// Leader returns the current leader as far as this node knows, or "".
func (n *Node) Leader() raft.ServerID {
	_, id := n.raft.LeaderWithID()
	return id
}

// Leadership delivers true when this node becomes leader and false when it
// stops; only the newest value is kept.
func (n *Node) Leadership() <-chan bool { return n.raft.LeaderCh() }

// Propose commits a command that is derived from the newest state, and returns when this
// node has applied it. Only the leader can do that.
//
// A command that may change the map must be the only one in progress, because the map is
// derived from the state after all earlier commands. Commands about jobs do not change
// the map, and do not depend on each other, so many of them may be in progress. Every
// replica decides in the same way whether a command is valid when it applies the command.
// The check in Propose only keeps useless commands out of the log.
func (n *Node) Propose(ctx context.Context, kind string, body any, meta state.Meta) (state.Result, error) {
	share := int64(outstanding)
	if state.AboutJobs(kind) {
		share = 1
	}
	if err := n.acquireSlot(ctx, share); err != nil {
		return state.Result{}, addErrorCode("commit "+kind, err)
	}
	defer n.proposing.Release(share)

	data, err := n.encodeCommand(kind, body, meta)
	if err != nil {
		return state.Result{}, err
	}

	f := n.raft.Apply(data, n.findEnqueueLimit())
	if err := n.awaitFuture(ctx, f); err != nil {
		return state.Result{}, addErrorCode("commit "+kind, err)
	}

	result, ok := f.Response().(state.Result)
	if !ok {
		return state.Result{}, fmt.Errorf("commit %s: raft answered %T", kind, f.Response())
	}
	if result.Err != nil {
		return result, result.Err
	}
	return result, nil
}

// encodeCommand returns a command as an entry of the log. It fails if the newest state refuses the
// command, and while this node closes.
func (n *Node) encodeCommand(kind string, body any, meta state.Meta) ([]byte, error) {
	if n.closing.Load() {
		return nil, addErrorCode("commit "+kind, raft.ErrRaftShutdown)
	}
	cmd, err := state.Propose(n.State(), kind, body, meta)
	if err != nil {
		return nil, err
	}
	data, err := state.EncodeCommand(cmd)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", kind, err)
	}
	return data, nil
}

// Barrier returns when this node has applied every committed entry. It also tells the
// followers at once which entries are committed.
func (n *Node) Barrier(ctx context.Context) error {
	return addErrorCode("raft barrier", n.awaitFuture(ctx, n.raft.Barrier(n.findEnqueueLimit())))
}

// Kick adds an empty entry to the log, with which the followers learn of the newest commit.
// It does not wait.
func (n *Node) Kick() { n.raft.Barrier(n.findEnqueueLimit()) }

// VerifyLeader asks a majority whether this node still leads.
func (n *Node) VerifyLeader(ctx context.Context) error {
	return addErrorCode("verify leadership", n.awaitFuture(ctx, n.raft.VerifyLeader()))
}
