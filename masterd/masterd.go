package masterd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/buildinfo"
	"rolekey/internal/monitor"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/masterd/consensus"
	"rolekey/masterd/history"
	"rolekey/masterd/logsearch"
	"rolekey/masterd/peers"
	"rolekey/masterd/recovery"
	"rolekey/masterd/vault"
	"rolekey/rpc"
	"rolekey/seal"
)

// retryStart is the delay before the candidate is started again after it failed to start or stopped
// with an error.
const retryStart = time.Second

// Daemon is a masterd instance. It idles until noded reports that this node is a master candidate.
type Daemon struct {
	cfg      Config
	log      *zap.Logger
	audit    *audit.Log
	history  *history.Recorder // writes the changes that this node applies to audit
	vault    *vault.Vault
	tpm      *vault.Enrollment
	recovery *recovery.Recovery
	noded    *membershipFollower // this node's identity and map, as reported by noded

	mu        sync.Mutex
	candidate *candidate // nil if this node is not a candidate, or has not started as one
	problem   error      // why the candidate is not running

	submits  requests // detects repeated job submissions
	activity activity // tells whether the candidate is at rest

	searcher *logsearch.Searcher

	changed   chan struct{} // wakes the follow loop, which starts and stops the candidate
	using     chan struct{} // semaphore held while the candidate's files are used or destroyed
	suspended atomic.Bool   // keeps the candidate stopped while a recovery replaces the state
	reverted  atomic.Bool   // keeps the candidate stopped because its disk is an old copy; see checkReverted
	fatalErr  chan error

	outdated atomic.Pointer[error] // set if raft has found data that needs a newer release; see stopRaft
}

// New returns a Daemon for cfg. Its Run method may be called only once.
func New(cfg Config) *Daemon {
	cfg = cfg.withDefaults()
	d := &Daemon{
		cfg:      cfg,
		log:      cfg.Log,
		changed:  make(chan struct{}, 1),
		using:    make(chan struct{}, 1),
		fatalErr: make(chan error, 1),
		searcher: logsearch.New(),
	}

	locks := cfg.lock()
	d.tpm = vault.NewEnrollment(locks, d.noteUnsealed)
	locks.Enrollment = d.tpm
	d.vault = vault.New(locks)

	d.recovery = recovery.New(recovery.Config{
		Paths:     cfg.Paths,
		Vault:     d.vault,
		Now:       cfg.Now,
		Crash:     cfg.Crash,
		Log:       d.log,
		LocalAddr: cfg.bindAddress(),
		Dial:      cfg.Dial,
	})

	d.noded = newMembershipFollower(membershipConfig{Daemon: d, Clocks: cfg.Clocks, Log: d.log})
	d.audit = audit.New(audit.Config{Path: cfg.Paths.MasterdAudit(), Daemon: "masterd", Now: cfg.Now, Log: d.log.Named("audit")}).
		With(d.nodeName, d.heldVersion)
	d.history = history.NewRecorder(history.Config{Paths: cfg.Paths, Audit: d.audit, Now: cfg.Now, Log: d.log.Named("history")})
	return d
}

// Run runs the daemon until ctx is done. It calls ready once the local socket accepts requests.
func (d *Daemon) Run(ctx context.Context, ready func()) error {
	if err := d.recovery.Resume(); err != nil {
		return err
	}

	l, err := d.cfg.ListenLocal(d.cfg.Paths.MasterdSock(), 0o600)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}

	defer d.audit.Start(ctx, buildinfo.Version())()
	defer d.history.Start(ctx)()
	watched, err := monitor.New(d.configureMonitor())
	if err != nil {
		return errors.Join(err, l.Close())
	}

	g := task.New(ctx)
	g.Go("monitor", watched.Run)
	g.Go("socket", func(ctx context.Context) error {
		return rpc.ServeLocal(ctx, l, rpc.NamePerson(d.localRoutes(), d.heldMap))
	})
	g.Go("role", d.follow)
	g.Go("tpm", d.tpm.Run)
	g.Go("fatal", func(ctx context.Context) error {
		select {
		case err := <-d.fatalErr:
			return err
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	})

	showRole(nil)
	ready()
	return g.Wait()
}

// showRole sets the line that systemctl status shows.
func showRole(m *candidate) {
	line := "idle: this node is no master candidate"
	if m != nil {
		line = "serving as a master candidate"
	}
	_ = monitor.NotifyStatus("%s", line) // the status line is only informational
}

// fatal makes Run return err, which ends the daemon. The service manager then restarts it.
func (d *Daemon) fatal(err error) {
	select {
	case d.fatalErr <- err:
	default:
	}
}

// follow runs this node as a candidate for as long as the map lists it as one.
func (d *Daemon) follow(ctx context.Context) error {
	for {
		if err := d.superviseCandidate(ctx); err != nil && ctx.Err() == nil && d.outdated.Load() == nil {
			if errors.Is(err, peers.ErrRestored) {
				d.log.Error("not serving as a candidate", zap.Error(err))
			} else {
				d.log.Warn("candidate is not running; trying again", zap.Error(err))
			}

			d.setProblem(err)
			if d.describeDamage() == "" {
				// Retry after a delay. Damaged files do not heal by themselves, so for them wait for a
				// change instead.
				_ = task.Pause(ctx, retryStart, nil)
				continue
			}
		}

		select {
		case <-d.changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// superviseCandidate runs this node as a candidate until an error occurs, or until the node is dropped
// from the map's candidates. It returns nil at once if the candidate may not start (see mayStart).
func (d *Daemon) superviseCandidate(ctx context.Context) error {
	if err := d.use(ctx); err != nil {
		return err
	}
	defer d.unuse()

	self := d.noded.Node()
	if self == nil || !d.mayStart() {
		return nil
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	done := make(chan error, 1)
	go func() { done <- d.runCandidate(ctx, self) }() // the loop below always waits for this goroutine

	for {
		select {
		case err := <-done:
			return err
		case <-d.changed:
			if d.noded.Node() != self || !d.mayStart() {
				cancel(errNotCandidate)
				err := <-done
				if errors.Is(err, errNotCandidate) {
					err = nil
				}
				d.log.Info("no longer a candidate")
				return err
			}

			if m := d.current(); m != nil {
				if err := m.checkReverted(m.signer.Newest()); err != nil {
					cancel(err)
					<-done
					return err
				}
			}
		}
	}
}

// runCandidate creates the candidate and runs it until ctx is done or it fails. Creating it blocks while the
// disk is full.
func (d *Daemon) runCandidate(ctx context.Context, self *membership) error {
	m, err := newCandidate(ctx, d, self)
	if err != nil {
		return err
	}
	d.setCandidate(m)
	defer d.setCandidate(nil)
	task.Poke(d.changed) // check the role again: a new map may have arrived during the start
	return m.run(ctx)
}

// use acquires exclusive use of the candidate's files, and waits for that if necessary. The caller must
// release them with unuse.
func (d *Daemon) use(ctx context.Context) error {
	select {
	case d.using <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (d *Daemon) unuse() { <-d.using }

var errNotCandidate = errors.New("this node is no longer a candidate")

// mayStart reports whether this node may run as a candidate. The main condition is that the map lists
// the node as a candidate, with the certificate that d.vault holds.
func (d *Daemon) mayStart() bool {
	self := d.noded.Node()
	if self == nil || d.suspended.Load() || d.reverted.Load() || d.outdated.Load() != nil {
		return false
	}

	ctx := seal.Context{Cluster: self.Cluster, Node: self.UUID, Incarnation: self.Incarnation}
	err := d.vault.Open(ctx)
	d.vault.SelectSigningKey(d.noded.Node().SigningKey())
	if err != nil {
		d.recordOpenError(self, err)
		return false
	}

	cert := d.vault.Certificate()
	m := self.Keeper.View().Map
	if cert == nil || m == nil || d.recovery.Awaits(m) {
		return false
	}

	c := m.ByClient(cluster.DigestOf(cert.Certificate[0]))
	if c == nil || c.UUID != self.UUID || c.Incarnation != self.Incarnation {
		d.setProblem(nil)
		return false
	}

	if !mayServe(m, self.UUID, cert.Certificate[0], d.cfg.Now()) {
		if !errors.Is(d.getProblem(), errCertExpired) {
			d.log.Error("not serving as a candidate", zap.Error(errCertExpired))
		}
		d.setProblem(errCertExpired)
		return false
	}
	return true
}

// current returns the running candidate, or nil.
func (d *Daemon) current() *candidate {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.candidate
}

func (d *Daemon) setCandidate(m *candidate) {
	showRole(m)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.candidate, d.problem = m, nil
}

func (d *Daemon) setProblem(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.problem = err
}

func (d *Daemon) getProblem() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.problem
}

// describeDamage returns a short description if the candidate cannot run because raft's files are
// damaged or are a restored copy. Otherwise it returns "".
func (d *Daemon) describeDamage() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if damage, ok := errors.AsType[*consensus.DamageError](d.problem); ok && !isNewer(d.problem) {
		return damage.Part + " cannot be read"
	}
	if errors.Is(d.problem, peers.ErrRestored) {
		return "this disk is a restored or cloned copy"
	}
	return ""
}

// running returns the running candidate, or an error that explains why this node is not running as one.
func (d *Daemon) running() (*candidate, error) {
	d.mu.Lock()
	m, problem := d.candidate, d.problem
	d.mu.Unlock()

	self := d.noded.Node()
	switch outdated := d.needsUpgrade(); {
	case outdated != "":
		return nil, cluster.Errorf(cluster.CodeUnsupportedFormat, "%s", outdated).WithHint(cluster.NewerDataHint)
	case m != nil:
		return m, nil
	case cluster.CodeOf(problem) == cluster.CodeLocked:
		return nil, problem
	case errors.As(problem, new(*consensus.DamageError)):
		return nil, d.explainStop(refuseDamaged(problem), damagedRemedy)
	case errors.Is(problem, peers.ErrRestored):
		return nil, d.explainStop(cluster.Errorf(cluster.CodeUnavailable, "this candidate is not running: %v", problem), revertedRemedy)
	case problem != nil:
		return nil, cluster.Errorf(cluster.CodeUnavailable, "this candidate is not running: %v", problem).WithHint("%s", cluster.HintOf(problem))
	case !d.noded.Told():
		return nil, cluster.Errorf(cluster.CodeUnavailable, "noded has not told the master daemon of a cluster that this machine is in").
			WithHint("noded status on this machine tells why")
	case self == nil:
		return nil, cluster.Errorf(cluster.CodeNoMap, "this node is in no cluster").
			WithHint("create one with gnt-cluster init NAME, or join one with noded join -")
	case self.Listed():
		return nil, errStarting
	default:
		return nil, cluster.Errorf(cluster.CodeNotMaster, "this node is no master candidate").
			WithHint("run the command on the master, which gnt-cluster getmaster names")
	}
}

var errStarting = cluster.Errorf(cluster.CodeUnavailable, "this candidate is starting").WithHint("try again in a moment")

// certificate returns the TLS certificate that masterd presents, both as client and as server.
func (d *Daemon) certificate() (*tls.Certificate, error) {
	if c := d.vault.Certificate(); c != nil {
		return c, nil
	}
	return nil, errors.New("no candidate certificate is installed")
}

// logger returns an hclog.Logger for a library such as raft. It writes to the daemon's log under the
// given name.
func (d *Daemon) logger(name string) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{
		Name: name, Level: hclog.Warn, Output: zap.NewStdLog(d.log.Named(name)).Writer(), DisableTime: true,
		Exclude: func(_ hclog.Level, _ string, args ...any) bool { return consensus.IsDroppedHeartbeat(args) },
	})
}
