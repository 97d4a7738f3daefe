package noded

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/candmap/gossip"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/noded/access"
	"rolekey/noded/blocklist"
	"rolekey/noded/enroll"
	"rolekey/noded/hooks"
	"rolekey/noded/hostkeys"
	"rolekey/noded/identity"
	"rolekey/noded/logins"
	"rolekey/noded/mapsync"
	"rolekey/noded/masterip"
	"rolekey/noded/reach"
	"rolekey/noded/rolekeys"
	"rolekey/noded/services"
	"rolekey/noded/ssconf"
	"rolekey/noded/sshfiles"
	"rolekey/noded/units"
	"rolekey/rpc"
)

// Names of the files in the node directory that package paths does not define.
const (
	gossipFile  = enroll.GossipFile
	termFile    = "term"
	cleanupFile = "sweep.json" // unfinished revocation of SSH sessions, saved if closing them failed
	hostsFile   = "sshd.json"  // sshd's ports at the time when they last matched the roster
	// overruledFile is written if a cluster recovery continued from an older map than this node had.
	// The file describes the map that the node had.
	overruledFile = "overruled.json"
	addressFile   = "address.json" // exists while this node holds the cluster address
)

// member holds all the components that run while this machine is a node of a cluster.
type member struct {
	*machine
	standing
	links
	audit     *audit.Log
	logged    loggedAccess
	unmanaged keyComments
	ssh       *sshfiles.Files
	facts     *ssconf.Files
	address   *masterip.Holder
	logins    *logins.Sessions
	upkeep    *sshfiles.Reconciler
	feed      *mapsync.Feed
	role      *rolekeys.Keys
	hooks     *hooks.Runner
	overruled *mapsync.OverruledRecord
	hosts     *hostkeys.Watch
	reach     *reach.Reach
	grants    *services.Follower
	reloads   *units.Reloader
	keyHealth keyHealth
	denied    *blocklist.Denials
	denying   sync.Mutex // serializes changes to member.denied

	checks   accessChecks
	offers   access.Offers
	accounts access.Accounts
	callers  callers
	instance instance

	// awaitsMasterd holds the last applied view while noded has finished its own part of the work and
	// lacks only masterd's confirmation. At all other times it is nil.
	awaitsMasterd atomic.Pointer[candmap.View]
}

// newMember loads the node's state from the node directory and opens the RPC port. The caller must then
// call either member.close or member.run. The run method closes the member before returning.
func (d *Daemon) newMember(ctx context.Context, id identity.Identity) (*member, error) {
	m := &member{machine: d.machine, standing: standing{id: id, began: d.cfg.now()}, callers: callers{self: id.Node}}
	m.instance = instance{cluster.NewUUID(), time.Now()}
	m.audit = d.audit.With(func() string { return string(m.name()) }, func() cluster.Version { return m.view().At() })

	if err := m.openDenials(); err != nil {
		return nil, err
	}
	m.prepare()
	if err := d.keys.Recover(id.Node); err != nil {
		d.log.Warn("the files of this node's SSH keys are not in order", zap.Error(err))
	}

	for _, open := range []func() error{m.openAddress, m.openCertificates, m.openEvictions, m.openKeeper} {
		if err := open(); err != nil {
			return nil, err
		}
	}

	if err := m.followRoots(m.view()); err != nil {
		m.log.Warn("the authorities of the roster are not kept on disk", zap.Error(err))
	}

	return m, m.open(ctx)
}

// prepare creates the components that need no network connection. It runs before the map is loaded; the
// components read the map later, through callbacks.
func (m *member) prepare() {
	m.hooks = hooks.New(m.cfg.Paths, m.audit)

	files := m.configureSSHFiles(m.id, m.audit)
	files.ConfirmedAt = func() time.Time { return m.keeper.Lease().ConfirmedAt(m.cfg.clocks()()) }
	m.ssh = sshfiles.New(files)
	m.ssh.FilterPeople(m.denied.Filter)

	m.facts = ssconf.NewFiles(ssconf.Dir{Path: m.cfg.Paths.SSConf}, m.view)
	m.keyHealth.wanted = make(chan struct{}, 1)
	m.keyHealth.reported = make(chan struct{}, 1)
	m.logged.reopened = make(chan struct{}, 1)
	m.logged.keysDue = make(chan struct{}, 1)
	m.role = m.newRoleKeys()
	m.prepareGrants()
	m.logins = m.newSessions()

	m.upkeep = sshfiles.NewReconciler(sshfiles.ReconcilerConfig{
		Files:     m.ssh,
		Sessions:  m.logins,
		View:      m.view,
		Trust:     m.trust,
		Until:     m.sessionsUntil,
		News:      &m.news,
		Unwatched: m.cfg.Unwatched,
		Now:       m.cfg.now,
		Log:       m.log,
		OnChange:  m.requestKeyRead,
		OnCheck:   func() { m.checkUnmanagedKeys(); m.noteAuditRecovery() },
	})
}

func (m *member) openKeeper() error {
	store, err := candmap.NewFileStore(m.cfg.Paths.MapDir())
	if err != nil {
		return err
	}
	m.store = store

	m.keeper, err = candmap.NewKeeper(candmap.KeeperConfig{
		Cluster:  m.id.Cluster,
		Store:    store,
		Clocks:   m.cfg.clocks(),
		Effects:  m,
		Log:      m.log.Named("map"),
		Provides: m.candidate,
		Polls:    true,
		OnChange: func(v *candmap.View) { m.changed(); m.announced.Store(v) },
		OnStale:  func(stale bool) { m.auditStale(stale); m.changed() },
		OnFork: func(f *candmap.ForkError) {
			m.auditFork(f)
			m.log.Error("attack: two signed maps of one version", zap.Error(f))
		},
	})
	if err != nil {
		return err
	}

	m.announced.Store(m.view()) // the initial view needs no notification: each loop reads it at startup
	m.overruled = mapsync.NewOverruledRecord(mapsync.OverruledConfig{
		File:   m.file(overruledFile),
		Keeper: m.keeper,
		Store:  store,
		Audit:  m.audit,
		Log:    m.log,
	})
	return nil
}

// open creates the RPC client and server, and the components that depend on them. On error, it closes
// what it has already opened.
func (m *member) open(ctx context.Context) (err error) {
	if m.terms, err = rpc.OpenTermFile(m.file(termFile)); err != nil {
		return err
	}

	hints := mapsync.OpenHints(m.cfg.Paths.NodeDir(), m.log)
	m.hosts = m.newHosts()
	if m.client, err = m.connect(m.view, hints); err != nil {
		return err
	}

	if m.feed, err = m.newFeed(hints); err == nil {
		err = m.serve(ctx)
	}
	if err != nil {
		return errors.Join(err, m.client.Close())
	}

	m.reach = m.newReach(hints)
	m.routes()
	return nil
}

func (m *member) newFeed(hints *mapsync.Hints) (*mapsync.Feed, error) {
	own := m.id.Addresses[0]
	if n := m.self(); n != nil {
		own = n.Addresses[0]
	}

	return mapsync.New(mapsync.Config{
		Cluster: m.id.Cluster,
		Self:    m.id.Node,
		Keeper:  m.keeper,
		Store:   m.store,
		Client:  m.client,
		Hints:   hints,
		Clocks:  m.cfg.clocks(),
		Connect: func(known *candmap.View) (mapsync.Client, error) {
			return m.connect(func() *candmap.View { return known }, hints)
		},
		KeyFile: m.file(gossipFile),
		Gossip:  gossip.Config{BindAddr: m.cfg.bindAddress(), AdvertiseAddr: own, Port: m.id.Ports.Gossip, Network: m.cfg.Gossip},
		Changes: &m.news,
		Changed: m.changed,
		Log:     m.log,
	})
}

// run serves until ctx ends.
func (m *member) run(ctx context.Context) error {
	g := task.New(ctx)
	g.Go("rpc", m.server.Run)
	g.Go("map", m.keeper.Run)
	g.Go("news", m.feed.Run)
	g.Go("ssh", m.upkeep.Run)
	g.Go("key probes", m.answerKeyProbes)
	g.Go("audit file", m.followAuditFile)
	g.Go("unmanaged keys", m.auditUnmanagedKeys)
	g.Go("ssconf", func(ctx context.Context) error { return m.facts.Follow(ctx, &m.news, m.log) })
	g.Go("sessions", m.logins.Run)
	g.Go("masterd", m.followMasterd)
	g.Go("keys", m.role.Run)
	g.Go("renewal", m.certs.Renew)
	g.Go("cluster address", m.address.Run)
	g.Go("own entry", m.followSelf)
	g.Go("copy", m.callIfUnreached)
	g.Go("host keys", m.hosts.Run)
	g.Go("grants", m.grants.Run)
	g.Go("reloads", m.reloads.Run)

	return errors.Join(g.Wait(), m.close())
}

func (m *member) close() error {
	err := m.links.close()
	m.hooks.Wait()
	return err
}

// changed wakes the loops that react to a change of the map, the beacon or related state.
func (m *member) changed() {
	m.serial.Add(1)
	m.news.Ring()
	m.address.Poke()
	m.role.Look()
	m.grants.Look()
}
