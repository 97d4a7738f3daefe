package noded

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/buildinfo"
	"rolekey/internal/monitor"
	"rolekey/internal/report/audit"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/enroll"
	"rolekey/noded/identity"
	"rolekey/rpc"
)

// retryStart is the delay after a failure before the daemon tries again to start as a member of its
// cluster.
const retryStart = time.Second

// Daemon is the node daemon, noded. Until the machine is in a cluster, it takes commands on its local
// socket but does not serve other nodes.
type Daemon struct {
	*machine
	audit *audit.Log
	entry *enroll.Installer

	// membershipLock allows only one change of this machine's cluster membership at a time, such as an
	// init, join or leave.
	membershipLock chan struct{}

	mu      sync.Mutex
	member  *running  // nil if the machine is not in a cluster or the member has not started
	problem error     // the error that keeps member from running, if any
	phase   string    // "initializing" or "joining" during those operations, otherwise ""
	changed task.Bell // signalled when member or problem changes

	starting chan struct{}               // lock held while a member is being started
	leaving  atomic.Bool                 // set during a leave, to keep the member from restarting
	first    atomic.Pointer[enroll.News] // initial map and beacon for the next member that starts
	wake     chan struct{}
}

// running is a started member, with the means to stop it and to wait until it has stopped.
type running struct {
	*member
	stop  context.CancelFunc
	ended chan struct{}
}

// New validates cfg and creates a daemon. Call Run, only once, to start it.
func New(cfg Config) (*Daemon, error) {
	if err := cfg.complete(); err != nil {
		return nil, fmt.Errorf("configure noded: %w", err)
	}
	if cfg.Log == nil {
		cfg.Log = zap.NewNop()
	}
	cfg.setDefaultDependencies()
	d := &Daemon{machine: newMachine(&cfg), membershipLock: make(chan struct{}, 1), starting: make(chan struct{}, 1), wake: make(chan struct{}, 1)}
	d.audit = audit.New(audit.Config{Path: cfg.Paths.NodedAudit(), Daemon: "noded", Now: cfg.now, Log: d.log.Named("audit")}).
		With(d.nodeName, d.heldVersion)
	d.entry = d.newInstaller()
	return d, nil
}

// Run runs the daemon until ctx ends. It calls ready once the local socket is listening and, if the
// machine is in a cluster, the first attempt to start as a member has been made.
func (d *Daemon) Run(ctx context.Context, ready func()) error {
	defer d.masterd.Close()
	defer d.keys.Wait()

	for _, dir := range []string{d.cfg.Paths.StateDir(), d.cfg.Paths.RunDir()} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("make directory: %w", err)
		}
	}

	l, err := d.cfg.ListenLocal(d.cfg.Paths.NodedSock(), 0o600)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	agents, err := d.cfg.ListenLocal(d.cfg.Paths.SSHAgentSock(), 0o600)
	if err != nil {
		return errors.Join(fmt.Errorf("listen: %w", err), l.Close())
	}

	defer d.audit.Start(ctx, buildinfo.Version())()
	watched, err := monitor.New(d.configureMonitor())
	if err != nil {
		return errors.Join(err, l.Close(), agents.Close())
	}

	g := task.New(ctx)
	g.Go("monitor", watched.Run)
	g.Go("member", func(ctx context.Context) error { return d.superviseMember(ctx, ready) })
	g.Go("ssh agent", d.keys.ServeAgent(agents))
	g.Go("status line", d.showStatus)
	g.Go("socket", func(ctx context.Context) error {
		return rpc.ServeLocal(ctx, l, rpc.NamePerson(d.localRoutes(), d.heldMap))
	})
	return g.Wait()
}

// Reload reopens the audit log, which may have been rotated. It also queries sshd's version and
// configuration again and updates the SSH files accordingly, as is needed after an upgrade of sshd or a
// change of sshd_config.
func (d *Daemon) Reload() {
	d.audit.Reopen()
	d.sshd.Forget()
	d.command.Recheck()
	if m := d.runningMember(); m != nil {
		task.Poke(m.logged.reopened)
		m.upkeep.Recheck()
		m.news.Ring()
		task.Poke(m.hosts.Wake)
	}
}

// superviseMember runs the member, the set of components that a cluster node needs, whenever this
// machine has a node identity. It restarts a member that fails, because nothing else on this machine
// enforces revocations. It returns when ctx ends.
func (d *Daemon) superviseMember(ctx context.Context, ready func()) error {
	for {
		err := d.runMember(ctx, ready)
		ready = func() {}
		if ctx.Err() != nil {
			return nil // a failed start does not make the shutdown an error
		}

		wait := time.Duration(1<<63 - 1) // wait indefinitely, until d.wake is signalled
		if err != nil {
			d.log.Error("this node does not take part in its cluster; trying again", zap.Error(err))
			wait = retryStart
		}
		d.set(nil, err)
		if err := task.Pause(ctx, wait, d.wake); err != nil {
			return err
		}
	}
}

// runMember starts a member, calls ready, and runs the member until it stops. It returns nil if the machine
// has no node identity, or if the member was stopped deliberately.
func (d *Daemon) runMember(ctx context.Context, ready func()) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	r, err := d.start(ctx, cancel)
	if r == nil {
		d.set(nil, err)
	}
	ready()
	if r == nil {
		return err
	}

	defer close(r.ended)
	err = r.run(ctx)
	if ctx.Err() != nil {
		err = nil
	}

	d.set(nil, err)
	return err
}

// start creates a member from the node identity on disk. It returns nil, nil if there is no identity,
// or if the machine is leaving its cluster.
func (d *Daemon) start(ctx context.Context, stop context.CancelFunc) (*running, error) {
	d.starting <- struct{}{}
	defer func() { <-d.starting }()
	if d.leaving.Load() {
		return nil, nil
	}

	id, err := identity.Read(d.cfg.Paths.NodeDir())
	if err != nil || id == nil {
		return nil, err
	}

	m, err := d.newMember(ctx, *id)
	if err != nil {
		return nil, fmt.Errorf("start as %s: %w", id.Name, err)
	}

	n := d.first.Swap(nil)
	m.auditAllAccess(n != nil)
	if n != nil {
		m.feed.DeliverFirst(ctx, n.Map, n.Beacon)
	}

	r := &running{member: m, stop: stop, ended: make(chan struct{})}
	d.set(r, nil)
	return r, nil
}

func (d *Daemon) set(r *running, problem error) {
	d.mu.Lock()
	d.member, d.problem = r, problem
	d.mu.Unlock()
	d.changed.Ring()
}

// runningMember returns the running member, or nil if the machine is not in a cluster or the member has
// not started.
func (d *Daemon) runningMember() *running {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.member
}

// startUp makes the daemon start as a cluster member after a new node identity was installed, and waits
// for the start to finish. The map and beacon in n are applied before any call is served, because the
// master's first request follows immediately and needs a fresh map.
func (d *Daemon) startUp(ctx context.Context, n enroll.News) error {
	d.first.Store(&n)
	task.Poke(d.wake)

	for {
		changed := d.changed.Wait()
		d.mu.Lock()
		m, problem := d.member, d.problem
		d.mu.Unlock()
		if m != nil {
			return nil
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), problem)
		}
	}
}

// shutDown stops the member, if one is running, and waits for it to finish. No member is started again
// until resume is called.
func (d *Daemon) shutDown() (resume func()) {
	d.leaving.Store(true)
	d.starting <- struct{}{} // wait for a start in progress, which may have missed d.leaving
	m := d.runningMember()
	<-d.starting
	if m != nil {
		m.stop()
		<-m.ended
	}
	return func() {
		d.leaving.Store(false)
		task.Poke(d.wake)
	}
}

// begin acquires the lock for changing this machine's cluster membership, and returns a function that
// releases the lock. If the lock is taken, the error has CodeBusy. The argument phase is "initializing"
// or "joining" if the machine is becoming a node, and "" otherwise.
func (d *Daemon) begin(phase string) (end func(), err error) {
	if phase != "" { // the machine is about to become a node
		if err := d.needsUpgrade(context.Background()); err != nil {
			return nil, err
		}
	}

	select {
	case d.membershipLock <- struct{}{}:
	default:
		return nil, cluster.Errorf(cluster.CodeBusy, "another init, join, leave or trust is under way on this node")
	}

	d.setPhase(phase)
	if phase != "" {
		d.sshd.Forget() // drop cached settings, so that the node joins with sshd's current host keys
	}
	return func() { d.setPhase(""); <-d.membershipLock }, nil
}

func (d *Daemon) setPhase(phase string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.phase = phase
}

// findIdentity returns the identity of the running member, or else the identity on disk. Preferring the
// copy in memory lets commands, including a repair, work on a node that has lost its identity file.
func (d *Daemon) findIdentity() (*identity.Identity, error) {
	if m := d.runningMember(); m != nil {
		return &m.id, nil
	}
	return identity.Read(d.cfg.Paths.NodeDir())
}

// serving returns the running member, or an error that explains why this node is not serving a cluster.
func (d *Daemon) serving() (*member, error) {
	id, err := d.findIdentity()
	if err != nil {
		return nil, err
	}
	if id == nil {
		return nil, cluster.Errorf(cluster.CodeNoMap, "this node is in no cluster")
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.member == nil && cluster.IsNewerData(d.problem) {
		return nil, d.problem
	}
	if d.member == nil {
		return nil, cluster.Errorf(cluster.CodeUnavailable, "this node does not take part in its cluster: %v", d.problem)
	}
	if err := d.member.keeper.NeedsUpgrade(); err != nil && d.member.view().Map == nil {
		return nil, err
	}
	return d.member.member, nil
}

func (d *Daemon) awaitMember(ctx context.Context) (*running, error) {
	for {
		changed := d.changed.Wait()
		if m := d.runningMember(); m != nil {
			return m, nil
		}
		if task.Pause(ctx, slack.Add(askWait), changed) != nil {
			return nil, cluster.Errorf(cluster.CodeUnavailable, "this node serves no cluster")
		}
	}
}

// heldMap returns the current map, or nil if there is none. The local socket uses it to identify the
// person whose key opened the caller's SSH session.
func (d *Daemon) heldMap() *candmap.Verified {
	if m := d.runningMember(); m != nil {
		return m.keeper.View().Map
	}
	return nil
}
