package masterd

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/consensus"
	"rolekey/masterd/keyserver"
	"rolekey/masterd/peers"
	"rolekey/masterd/signer"
	"rolekey/rpc"
	"rolekey/seal"
)

// candidate is the part of masterd that runs while the map lists this node as a master candidate. It
// runs raft, the RPC server on the masterd port and the signer, and also the master's work while this
// node is raft's leader.
type candidate struct {
	d          *Daemon
	self       *membership
	keeper     *candmap.Keeper
	node       *consensus.Node
	store      *consensus.Store
	snaps      *consensus.Snapshots
	memory     memory
	client     *rpc.Client
	raftClient *rpc.Client // separate client for raft's messages, so that other calls cannot delay them
	server     *rpc.Server
	signer     *signer.Signer
	peers      *peers.Peers
	keys       *keyserver.Server
	log        *zap.Logger
	leadership leadership
	logEnd     logEndCache

	ring      *seal.Keyring // encrypts the raft log (store) and the snapshots (snaps)
	logFile   os.FileInfo   // identifies the raft.db file that store has opened
	resealing sync.Mutex    // held while the keyring's data keys are being replaced

	masterSeen   atomic.Pointer[time.Time]      // when a master was last seen; nil if not since the start
	stall        atomic.Pointer[knownStall]     // why the cluster cannot commit changes; nil if no stall is known
	lockedVoters atomic.Pointer[[]string]       // names of the voters that wait to be unlocked; see findLocked
	lockFollowed atomic.Pointer[rpc.LockOrder]  // the autolock settings that followLock last applied
	replicated   atomic.Pointer[consensus.Node] // candidate.node for concurrent readers; nil until raft is open
}

// newCandidate opens the candidate's files and ports. Before it starts raft and the signer, it checks
// that the disk has not been restored from an older copy.
func newCandidate(ctx context.Context, d *Daemon, self *membership) (*candidate, error) {
	m := &candidate{d: d, self: self, keeper: self.Keeper, memory: memory{began: time.Now(), ended: ctx.Done()}, log: d.log.Named("member")}
	err := m.connect()
	if err == nil {
		err = m.openRaft(ctx)
	}
	if err == nil {
		err = m.serve(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, m.close())
	}
	return m, nil
}

// configureClient returns the configuration of an RPC client that calls other nodes as this candidate.
func (m *candidate) configureClient() rpc.ClientConfig {
	d := m.d
	return rpc.ClientConfig{
		Certificate: d.certificate,
		Roots:       m.self.Roots.Load,
		View:        m.view,
		Hints:       d.noded.Hints,
		LocalAddr:   d.cfg.bindAddress(),
		Dial:        d.cfg.Dial,
		Log:         m.log,
		Now:         d.cfg.Now,
		OnBehind:    calls{m}.deliverHeldMap,
	}
}

// connect creates the RPC clients for calls to other nodes.
func (m *candidate) connect() (err error) {
	d := m.d
	cfg := m.configureClient()

	if m.client, err = rpc.NewClient(cfg); err != nil {
		return err
	}
	if m.raftClient, err = rpc.NewClient(cfg); err != nil {
		return err
	}

	m.peers = peers.New(peers.Config{
		Self:    m.self.UUID,
		Keeper:  m.keeper,
		Client:  m.client,
		Lane:    m.raftClient,
		Evicted: d.noded.Evicted,
		Signers: d.vault.Signers,
		Audit:   d.audit,
		Log:     m.log,
	})
	return nil
}

// view returns the map and roster that noded has verified. If noded has lost its roster, as after a
// power failure, the roster from the replicated state is used instead. Without a roster this node would
// know no addresses. And if this node is the only candidate, no other node could supply the roster.
func (m *candidate) view() *candmap.View {
	v := m.keeper.View()
	raft := m.replicated.Load()
	if v.Map == nil || v.Roster != nil || raft == nil {
		return v
	}
	return &candmap.View{Map: v.Map, Roster: raft.State().Roster()}
}

// openRaft opens raft's files, checks that they are not a restored or cloned copy, and starts raft and
// the signer.
func (m *candidate) openRaft(ctx context.Context) error {
	position, signed, err := m.openStores()
	if err != nil {
		return err
	}

	if err := m.checkReverted(signed); err != nil {
		return err
	}
	term, err := m.peers.CheckCopy(ctx, position, signed)
	if err != nil {
		return err
	}

	d := m.d
	m.node, err = consensus.Open(ctx, consensus.Config{
		ID:        consensus.ServerID(m.self.UUID, m.self.Incarnation),
		Logs:      m.store,
		Stable:    m.store,
		Snapshots: m.snaps,
		Sender:    m.peers,
		Hooks:     m.peers.Hooks(),
		Logger:    d.logger("raft"),
		Observer:  d.history,
		Fatal:     d.stopRaft,
		Timing:    d.cfg.Timing,
		Held:      m.keeper.View().Map.Hash,
	})
	if err != nil {
		return err
	}

	m.replicated.Store(m.node)
	m.node.VouchTerm(max(term, 1))
	m.peers.Joined(m.node)

	m.signer, err = signer.New(signer.Config{
		Raft:    m.node,
		Self:    m.self.UUID,
		Keys:    d.vault.Signers,
		Store:   m.store,
		Now:     d.cfg.Now,
		Evicted: d.noded.Evicts,
	})
	return err
}

// openStores opens raft's log and snapshots. It returns the position at which the log ends, and the
// version of the newest map that this node has signed according to its disk.
func (m *candidate) openStores() (at consensus.Position, signed cluster.Version, err error) {
	d := m.d
	ring := m.d.vault.Keyring()
	if ring == nil || d.vault.Signer() == nil {
		return at, signed, errors.New("start as a candidate: its keys are gone")
	}
	m.ring = ring

	fault := func() error { return d.cfg.Crash("store") }
	if m.store, err = consensus.OpenStore(consensus.StoreConfig{Path: d.cfg.Paths.RaftDB(), Sealer: ring, Fault: &fault}); err != nil {
		return at, signed, err
	}
	if m.logFile, err = os.Stat(d.cfg.Paths.RaftDB()); err != nil {
		return at, signed, err
	}
	if m.snaps, err = consensus.OpenSnapshots(consensus.SnapshotsConfig{Dir: d.cfg.Paths.SnapshotDir(), Keyring: ring}); err != nil {
		return at, signed, err
	}
	if at, err = consensus.Probe(m.store, m.snaps); err == nil {
		signed, err = signer.Signed(m.store)
	}
	return at, signed, err
}

// serve opens masterd's RPC port and sets up the server and its handlers.
func (m *candidate) serve(ctx context.Context) error {
	listeners, err := m.d.cfg.listen(ctx, m.self.Ports.Masterd)
	if err != nil {
		return err
	}

	m.server, err = rpc.NewServer(rpc.ServerConfig{
		Listeners:   listeners,
		Certificate: m.d.certificate,
		Roots:       m.self.Roots.Load,
		View:        m.keeper.View,
		Fresh:       m.keeper.Fresh,
		Evicted:     m.d.noded.Evicts,
		Log:         m.log,
		Node:        m.self.Name,
		Refused:     rpc.AuditTo(m.d.audit),
		Now:         m.d.cfg.Now,
		Left:        m.node.Left,
	})
	if err != nil {
		return err
	}

	m.keys = keyserver.New(m, m.clock)
	m.routes()
	return nil
}

// run runs the candidate's servers and background loops until ctx is done or one of them fails, and
// then closes the candidate.
func (m *candidate) run(ctx context.Context) error {
	g := task.New(ctx)
	g.Go("rpc", m.server.Run)
	g.Go("peers", m.peers.Run)
	g.Go("leadership", m.watchLeadership)
	g.Go("vacancy", m.watchVacancy)
	g.Go("stall", m.watchStall)
	g.Go("lock", m.followLock)
	g.Go("rapi", m.serveRAPI)
	g.Go("rest", m.saveProcessors)
	return errors.Join(g.Wait(), m.close())
}

// close closes what newCandidate has opened.
func (m *candidate) close() error {
	var errs []error
	if m.server != nil {
		errs = append(errs, m.server.Close())
	}
	if m.node != nil {
		errs = append(errs, m.node.Close())
		m.saveHistory()
		if held := m.keeper.View().Map; held != nil && held.Candidate(m.self.UUID) == nil {
			m.node.DropState() // masterd keeps running after a demotion
		}
	}
	if m.store != nil {
		errs = append(errs, m.store.Close())
	}
	for _, c := range []*rpc.Client{m.client, m.raftClient} {
		if c != nil {
			errs = append(errs, c.Close())
		}
	}
	return errors.Join(errs...)
}

// historyWait is how long the end of a candidate waits for the position in the history of changes to be saved.
const historyWait = 500 * time.Millisecond

// saveHistory saves the position in the history of changes, so that a machine which has left its cluster does not
// write that file later.
func (m *candidate) saveHistory() {
	ctx, cancel := slack.WithTimeout(context.Background(), historyWait)
	defer cancel()
	_ = m.d.history.Checkpoint(ctx) // the Recorder reports a failure, and tries again
}
