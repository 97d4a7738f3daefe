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
	"rolekey/internal/task"
	"rolekey/masterd/consensus"
	"rolekey/masterd/keyserver"
	"rolekey/masterd/peers"
	"rolekey/masterd/signer"
	"rolekey/masterd/standing"
	"rolekey/rpc"
	"rolekey/seal"
)

// candidate is this node while the map lists it as one. It runs raft, the RPC server on the
// masterd port, the signer, and the leader's work while this node is elected.
type candidate struct {
	d      *Daemon
	self   *standing.Node
	keeper *candmap.Keeper
	node   *consensus.Node
	store  *consensus.Store
	snaps  *consensus.Snapshots
	memory memory
	client *rpc.Client
	lane   *rpc.Client // for raft's messages alone, so that they wait behind nothing else
	server *rpc.Server
	signer *signer.Signer
	peers  *peers.Peers
	keys   *keyserver.Server
	log    *zap.Logger
	office office
	drain  rootDrain
	logEnd logEndCache

	ring      *seal.Keyring // seals store and snaps
	logFile   os.FileInfo   // of raft.db when store opened it
	resealing sync.Mutex    // held while the data keys change

	masterSeen   atomic.Pointer[time.Time]      // see watchVacancy; nil: not since the start
	stall        atomic.Pointer[knownStall]     // see watchStall; nil: none is known
	lockedVoters atomic.Pointer[[]string]       // names; see findLocked
	lockFollowed atomic.Pointer[rpc.LockOrder]  // the last order that followLock has carried out
	replicated   atomic.Pointer[consensus.Node] // node, once it is open
}

// newCandidate opens the candidate's files and ports. It starts raft and the signer only
// after it has checked that the disk is no restored copy.
func newCandidate(ctx context.Context, d *Daemon, self *standing.Node) (*candidate, error) {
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

// connect makes the clients for calls to other nodes.
func (m *candidate) connect() (err error) {
	d := m.d
	cfg := rpc.ClientConfig{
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

	if m.client, err = rpc.NewClient(cfg); err != nil {
		return err
	}
	if m.lane, err = rpc.NewClient(cfg); err != nil {
		return err
	}

	m.peers = peers.New(peers.Config{
		Self:    m.self.UUID,
		Keeper:  m.keeper,
		Client:  m.client,
		Lane:    m.lane,
		Evicted: d.noded.Evicted,
		Signers: d.vault.Signers,
		Audit:   d.audit,
		Log:     m.log,
	})
	return nil
}

// view returns what noded verified. If a power failure destroyed noded's roster, that of the
// replicated state takes its place. Without any, this node knows no address, and where it is the
// only candidate, no other node could send the roster.
func (m *candidate) view() *candmap.View {
	v := m.keeper.View()
	raft := m.replicated.Load()
	if v.Map == nil || v.Roster != nil || raft == nil {
		return v
	}
	return &candmap.View{Map: v.Map, Roster: raft.State().Roster()}
}

// openRaft opens raft's files, checks that they are no copy, and takes part in raft.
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

// openStores opens raft's files, and returns how far this disk's log reaches and the
// newest map that it has signed.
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

// serve opens the ports.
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

// run takes part until ctx ends.
func (m *candidate) run(ctx context.Context) error {
	g := task.New(ctx)
	g.Go("rpc", m.server.Run)
	g.Go("peers", m.peers.Run)
	g.Go("leadership", m.watchLeadership)
	g.Go("vacancy", m.watchVacancy)
	g.Go("stall", m.watchStall)
	g.Go("lock", m.followLock)
	g.Go("rapi", m.serveRAPI)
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
	}
	if m.store != nil {
		errs = append(errs, m.store.Close())
	}
	for _, c := range []*rpc.Client{m.client, m.lane} {
		if c != nil {
			errs = append(errs, c.Close())
		}
	}
	return errors.Join(errs...)
}
