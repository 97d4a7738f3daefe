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

// Timing holds raft's timeouts. They determine how soon a dead master is replaced, and how long a
// healthy master may stall without losing its leadership.
type Timing struct {
	Heartbeat   time.Duration // a follower starts an election after this time without a message
	Election    time.Duration
	LeaderLease time.Duration // a leader steps down after this time without a majority
	Commit      time.Duration // how long an idle leader waits before it sends the commit index
	Hung        time.Duration // a leader is replaced if its disk hangs for this long
}

// DefaultTiming holds the default timeouts. They let a master on a busy machine be unresponsive for up
// to two seconds without losing its leadership. A killed master is replaced within one second (see
// watchLeader), and a master that has lost power or network within two to seven seconds.
var DefaultTiming = Timing{
	Heartbeat:   2 * time.Second,
	Election:    2 * time.Second,
	LeaderLease: 2 * time.Second,
	Commit:      400 * time.Millisecond,
	Hung:        5 * time.Second,
}

// outstanding is the maximum number of proposals that may be waiting for their commit at once. Raft
// batches waiting proposals into one disk write. The value must stay below raft's TrailingLogs; see
// hashicorp/raft#697.
const outstanding = 64

// logCache is the number of recent log entries that are cached in memory, decrypted, for replication to
// the followers.
const logCache = 128

// Config configures a Node.
type Config struct {
	ID        raft.ServerID
	Logs      raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	Sender    Sender
	Hooks     Hooks
	Timing    Timing // the zero value selects DefaultTiming
	Logger    hclog.Logger
	Observer  Observer // may be nil

	// Held is the hash of this node's newest signed map. A majority of the voters has signed that map,
	// which proves that the log is committed up to the map's log entry.
	Held cluster.Digest

	// Fatal is called when the node must not continue: if the log contains an unknown command, or if
	// this node leads and its disk or a leadership transfer hangs. Fatal must not block.
	Fatal func(error)
}

// Node is the raft server that runs on this master candidate. All methods may be called concurrently.
//
// Raft assumes that all servers are honest, but an attacker may have root access to one voter. So Node
// checks each message before raft sees it (handle.go). A leader needs the support of a majority
// (support.go), committed entries cannot be replaced (committed.go), and no voter can exhaust the term
// numbers (terms.go) or force one election after another (elect.go).
//
// A leader whose disk hangs is stopped (watchdog.go). Such a leader cannot commit anything, and so
// would block all revocations of access. If the other voters' disks fail instead, the leader stays,
// because no successor could commit either.
type Node struct {
	cfg       Config
	raft      *raft.Raft
	transport *Transport
	fsm       *fsm
	history   *history
	handing   atomic.Int32        // number of running leadership transfers
	left      chan cluster.NodeID // passes nodes whose connection has closed to watchLeader
	handled   chan struct{}       // tells watchLeader that raft has handled a message
	lost      atomic.Value        // raft.ServerID of the leader if it was found to be gone, else ""
	elections *semaphore.Weighted // held while handling a message that may start a term; see campaignAfter
	floor     uint64              // the commit index that was known when this node started
	began     time.Time
	pacing    sync.Mutex // guards setting the field raft and changing raft's timeouts

	// transferEnded is when the last leadership transfer finished. It is reset to nil once raft is seen
	// to accept entries again; see isTransferHung.
	transferEnded atomic.Pointer[time.Time]

	savedCommitIndex atomic.Uint64 // the commit index that was last saved to disk
	commits          chan struct{} // wakes watchDisk when there is a new commit index to save

	votes          *voteStore
	followed       atomic.Pointer[LeaderTerm] // the most recent leader that this node has accepted
	savedLeader    LeaderTerm                 // the leader that storeLeader saved before this node restarted
	transferTarget atomic.Pointer[LeaderTerm] // target of this leader's transfer, and the term being given up
	asking         singleflight.Group         // merges concurrent checks of whether a leader has a majority
	liars          *pauses                    // blocks servers that contradicted committed entries
	claims         *pauses                    // rate-limits servers that force a new term
	unsupported    *pauses                    // delays rechecking a leader that had no majority
	absent         *pauses                    // delays querying a master that was unreachable or could not write

	refused    atomic.Pointer[refusal] // the last vote request that this node refused, or nil
	led        timestamp               // when this node last led or received a message from its leader
	campaigned timestamp               // when this node last stored a term or vote for its own election
	probes     atomic.Int32            // number of storeCommitIndex writes in progress

	proposing *semaphore.Weighted // limits concurrent proposals, see Propose
	closing   atomic.Bool         // set by Close, so that new proposals are refused
	watchdog  sync.WaitGroup
	stop      context.CancelFunc
}

// Open starts raft on the stores in cfg. If the disk is full, it waits for free space until ctx is done.
func Open(ctx context.Context, cfg Config) (*Node, error) {
	if cfg.Timing == (Timing{}) {
		cfg.Timing = DefaultTiming
	}

	life, stop := context.WithCancel(context.Background())
	n := &Node{
		cfg:         cfg,
		transport:   NewTransport(cfg.ID, cfg.Sender),
		fsm:         newFSM(cfg.Fatal),
		stop:        stop,
		proposing:   semaphore.NewWeighted(outstanding),
		left:        make(chan cluster.NodeID, 8),
		handled:     make(chan struct{}, 1),
		elections:   semaphore.NewWeighted(allElections),
		commits:     make(chan struct{}, 1),
		began:       time.Now(),
		savedLeader: loadLeader(cfg.Stable),
	}

	n.fsm.setObserver(life, cfg.Observer)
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
	// An error is taken to mean that no commit index has been stored yet.
	if done, err := cfg.Stable.GetUint64(keyCommitted); err == nil {
		n.floor = min(done, n.history.start.Index)
	}
	n.floor = n.history.findIndexOfMap(cfg.Held, n.floor)
	n.savedCommitIndex.Store(n.floor)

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

// startRaft calls raft.NewRaft, which blocks until the current term is written to disk. If ctx is done
// first, startRaft abandons the write, closes the transport and returns an error. The transport is
// closed because raft must not send messages without having stored its term.
func (n *Node) startRaft(ctx context.Context, logs raft.LogStore) (*raft.Raft, error) {
	started := context.AfterFunc(ctx, func() {
		_ = n.transport.Close() // cannot fail; it only cancels a context
		n.stop()
	})
	r, err := raft.NewRaft(raftConfig(n.cfg), n.fsm, logs, n.votes, n.cfg.Snapshots, n.newHeartbeatPostponer())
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

	c.ShutdownOnRemove = false // the candidate map, not raft, decides whether this node runs raft
	c.NoLegacyTelemetry = true
	c.Logger = cfg.Logger
	return c
}

// Close stops raft. The log stays on disk.
func (n *Node) Close() error {
	n.stop()
	_ = n.transport.Close() // cannot fail; it only cancels a context

	end := time.Now().Add(drainTimeout)
	n.drainProposals(end)
	n.awaitApplied(end)

	err := n.awaitFuture(context.Background(), n.raft.Shutdown())
	n.watchdog.Wait()

	ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	if n.findCommitIndex() != n.floor {
		// This is best effort. If it fails, the next run starts with a lower known commit index.
		_ = n.storeCommitIndex(ctx)
	}
	return err
}

// drainTimeout is how long Close waits for entries that are being committed or applied. drainInterval is
// the polling interval of that wait.
const (
	drainTimeout  = 200 * time.Millisecond
	drainInterval = time.Millisecond
)

// drainProposals makes Propose refuse new proposals, and waits for the running ones to finish, at most
// until the deadline end.
func (n *Node) drainProposals(end time.Time) {
	n.closing.Store(true)
	ctx, cancel := context.WithDeadline(context.Background(), end)
	defer cancel()
	if n.proposing.Acquire(ctx, outstanding) == nil {
		n.proposing.Release(outstanding)
	}
}

// awaitApplied waits until all committed entries are applied, or until the given deadline. It runs
// before raft is shut down, because raft would otherwise never answer the callers that wait for these
// entries.
//
// On a leader, awaitApplied also waits for pending entries to be committed. A follower skips that wait,
// since it cannot learn of commits once the transport is closed. Waiting would only delay the shutdown,
// after which a demoted node has to destroy its keys.
func (n *Node) awaitApplied(end time.Time) {
	// why-sleep: raft has no event for an applied entry.
	for ; time.Now().Before(end); time.Sleep(drainInterval) {
		s := n.raft.Stats()
		settled := s["last_log_index"] == s["commit_index"] || n.raft.State() != raft.Leader
		if settled && s["fsm_pending"] == "0" && s["applied_index"] == s["commit_index"] {
			return
		}
	}
}

// ID returns this node's raft server ID.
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

// Leadership returns a channel that receives true when this node becomes leader, and false when it
// loses the leadership. Only the most recent value is buffered.
func (n *Node) Leadership() <-chan bool { return n.raft.LeaderCh() }

// Propose builds a command from kind, body and the current state, commits it to the log, and returns
// once this node has applied it. It works only on the leader.
//
// A command that may change the map runs exclusively, because its map is derived from the state after
// all earlier commands. Commands about jobs neither change the map nor depend on each other, so many of
// them may be in progress at once.
//
// Every replica validates a command, in the same way, when it applies the command. Propose validates it
// beforehand only to keep invalid commands out of the log.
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

	f := n.raft.Apply(data, n.findEnqueueTimeout())
	if err := n.awaitFuture(ctx, f); err != nil {
		if mayBeInLog(err) {
			cluster.MarkUnsure(ctx)
		}
		return state.Result{}, n.mentionDisk(addErrorCode("commit "+kind, err))
	}

	result, ok := f.Response().(state.Result)
	if !ok {
		return state.Result{}, fmt.Errorf("commit %s: raft answered %T", kind, f.Response())
	}
	if result.Err != nil {
		return result, result.Err
	}

	cluster.MarkUnsure(ctx) // the command stays committed, even if a later step of the request fails
	return result, nil
}

// encodeCommand builds a command and encodes it as the data of a log entry. It returns an error if the
// command is invalid in the current state, or if this node is shutting down.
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
	return addErrorCode("raft barrier", n.awaitFuture(ctx, n.raft.Barrier(n.findEnqueueTimeout())))
}

// Kick appends an empty entry to the log, so that raft sends the followers the current commit index
// along with it. Kick does not wait for the entry to be committed.
func (n *Node) Kick() { n.raft.Barrier(n.findEnqueueTimeout()) }
