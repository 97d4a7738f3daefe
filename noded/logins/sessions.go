package logins

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/noded/internal/proctable"
	"rolekey/noded/internal/systemd"
	"rolekey/noded/processes"
)

const (
	sweepPause  = time.Second            // between sweeps that find nothing
	personPause = 100 * time.Millisecond // the same, while a login of a removed person may be under way
	sweepRetry  = 10 * time.Millisecond  // after a sweep that found logins
	settleLimit = 2 * time.Second        // the longest time that a new map waits for Settle
	fileRetry   = 25 * time.Second       // until the file is written again
)

// SSHD says whose logins matter.
type SSHD struct {
	Account string
	UID     int
	Port    uint16 // where other nodes reach sshd; it may be a gateway's port
	Tells   bool   // sshd tells by which keys sessions were made
	// SeveralMethods says that a login may need more than one method. The journal has only the last.
	SeveralMethods bool
	Quiet          bool // sshd logs no logins
}

// Config is what Sessions needs.
type Config struct {
	SSHD   func(ctx context.Context) (SSHD, error)
	Admits func(ctx context.Context) Access
	Local  []netip.Addr            // this node's addresses if other nodes share the machine, else empty
	File   string                  // records the logins that are left to end
	Step   func(name string) error // an error stops the work there; tests simulate crashes with it
	Log    *zap.Logger
	Audit  *audit.Log

	// These are optional.
	FindOwner func(fingerprint string) Owner // by the map in force
	Record    string                         // the file for what is remembered about open connections
	Journal   Journal
	Logind    Logind
	NoSystemd bool // the node has a machine of its own, on which nothing lists what sessions leave running

	settleLimit time.Duration // replaces the constant, for tests on busy machines

	// RefreshSSHD makes SSHD know the present configuration of every sshd; may be nil.
	RefreshSSHD func(context.Context)
}

// Sessions are the logins of one account. All methods may be called concurrently.
//
// A revocation passes through three stages:
//
//  1. Revoke, RevokePeople or Expire adds keys and addresses to pending. That resets clean and
//     pending.refused, because earlier sweeps prove nothing about the additions.
//  2. RefusedFor sets pending.refused, once sshd accepts none of the revoked keys.
//  3. pending is emptied when refused is set and clean has reached two.
//
// Sweeps run from the first stage on, one at a time under the lock sweeping. They work on a copy of
// pending, so a new revocation does not wait for a sweep. mu may be taken while sweeping or filing is
// held, but not the other way round.
type Sessions struct {
	cfg  Config
	proc processes.Dir
	root string        // below which Ganeti may be installed
	turn chan struct{} // held by the caller of Await whose turn it is
	wake chan struct{} // wakes Run

	loggedIn   chan struct{} // wakes recordLogins
	watchUntil atomic.Int64  // see watchUnfinished; a time since the start of the machine

	oneMethodUntil atomic.Int64 // earlier logins needed only one method; a time since the start of the machine

	sweeping sync.Mutex
	others   map[processes.ID]bool // those of sshd that serve another node or a container; under sweeping
	surveyed []*login              // by the last survey; under sweeping
	ended    map[string]bool       // the names of the processes of sshd that were killed; under sweeping
	hangups  hangups               // under sweeping

	record      record
	logged      loginTable
	lookups     chan lookup // to serveLookups, while it is idle
	quotas      loginQuotas
	backlog     chan struct{} // closed by backlogRead
	backlogRead func()        // sweeps need not wait for the journal any more

	identifying sync.Mutex
	unlogged    map[sessionID]bool // the journal does not have their logins; under identifying

	filing sync.Mutex
	filed  revocation // what the file holds; under filing
	unread bool       // the file holds something else, which could not be read; under filing

	mu      sync.Mutex
	pending revocation    // what the sweeps look for
	clean   int           // how many sweeps in a row found nothing
	last    time.Time     // when the last of them was
	oldest  time.Duration // see noteOldest; counted from the start of the machine
	former  owners        // of the keys that were revoked during this run

	formerNodes map[netip.Prefix]cluster.NodeID // that lost their authorization during this run, by address; under mu

	endedByKey map[string]int // see rpc.LoginsReport.Ended; under mu
	counted    []string       // the sockets of the latest of them; under mu
	unknown    []string       // the sessions and connections without a known key in the last report; under mu
}

// New returns the sessions of this machine. It loads what an earlier run left to
// end. The caller must start Run.
func New(cfg Config) *Sessions {
	s := newSessions(cfg)
	s.load()
	return s
}

func newSessions(cfg Config) *Sessions {
	s := &Sessions{
		cfg:         cfg,
		proc:        processes.System,
		root:        "/",
		turn:        make(chan struct{}, 1),
		wake:        make(chan struct{}, 1),
		loggedIn:    make(chan struct{}, 1),
		endedByKey:  map[string]int{},
		ended:       map[string]bool{},
		former:      owners{},
		quotas:      loginQuotas{},
		record:      record{path: cfg.Record, log: cfg.Log},
		logged:      loginTable{proc: processes.System, entries: map[int][]systemd.Login{}},
		backlog:     make(chan struct{}),
		lookups:     make(chan lookup),
		formerNodes: map[netip.Prefix]cluster.NodeID{},
	}
	s.backlogRead = sync.OnceFunc(func() { close(s.backlog) })
	s.record.load()
	return s
}

// Wake makes Run sweep at once if something is revoked.
func (s *Sessions) Wake() { wake.Poke(s.wake) }

// Settle sweeps until a sweep finds nothing. A new map is acknowledged after that.
// Settle writes to the disk only if it fails. Run makes the further sweeps, in this
// run of the program or in the next.
func (s *Sessions) Settle(ctx context.Context) error {
	if s.isDone() {
		return nil
	}
	defer s.Wake()
	err := s.sweepUntilClean(ctx)
	if err != nil {
		err = errors.Join(err, s.save())
	}
	return err
}

func (s *Sessions) sweepUntilClean(ctx context.Context) error {
	ctx, cancel := slack.WithTimeout(ctx, cmp.Or(s.cfg.settleLimit, settleLimit))
	defer cancel()
	for {
		found, err := s.sweep(ctx)
		if found == 0 || err != nil {
			return err
		}
		if err := wake.Pause(ctx, sweepRetry, nil); err != nil {
			return fmt.Errorf("%d revoked SSH sessions still run", found)
		}
	}
}

// Run sweeps as long as something is revoked and not known to be gone, and follows the journal.
func (s *Sessions) Run(ctx context.Context) error {
	if s.cfg.Journal == nil {
		return s.repeatSweeps(ctx)
	}
	g := task.New(ctx)
	g.Go("sweeps", s.repeatSweeps)
	g.Go("journal", s.followJournal)
	g.Go("records", s.recordLogins)
	if journal, ok := s.cfg.Journal.(journalSyncer); ok {
		g.Go("lookups", func(ctx context.Context) error { return s.serveLookups(ctx, journal) })
	}
	return g.Wait()
}

func (s *Sessions) repeatSweeps(ctx context.Context) error {
	_, _ = s.listProcesses(proctable.ForSweep) // only so that the first sweep is fast
	for {
		if err := wake.Pause(ctx, s.sweepIfDue(ctx), s.wake); err != nil {
			return err
		}
	}
}

// sweepIfDue sweeps if it is time to, and returns how long to wait for the next round.
func (s *Sessions) sweepIfDue(ctx context.Context) time.Duration {
	if wait := s.computeNextPause(); wait > 0 {
		return wait
	}

	found, err := s.sweep(ctx)
	switch {
	case err != nil:
		if ctx.Err() == nil {
			s.cfg.Log.Warn("revoked SSH sessions may still run", zap.Error(err))
		}
		if s.isDone() {
			return fileRetry
		}
	case found > 0:
		return sweepRetry
	case s.isDone():
		if err := s.save(); err != nil {
			s.cfg.Log.Warn("the revoked SSH sessions have ended, but the file that lists them cannot be removed",
				zap.Error(err))
			return fileRetry
		}
		if s.isWatching() {
			return watchPause
		}
		return time.Hour
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	return s.choosePause()
}

// sweep ends the logins that are revoked, and returns how many it found.
func (s *Sessions) sweep(ctx context.Context) (found int, err error) {
	s.sweeping.Lock()
	defer s.sweeping.Unlock()
	revoked := s.copyPending()
	if revoked.isEmpty() && !s.record.hasDoubts() {
		return 0, nil
	}
	if err := s.cfg.Step("sweep"); err != nil {
		return 0, err
	}
	v, err := s.takeSurvey(ctx, proctable.ForSweep)
	if err != nil {
		return 0, err
	}
	found = s.endRevoked(ctx, revoked, v)
	// A sweep that began while sshd accepted a key proves nothing: a login may have followed it.
	if revoked.refused != 0 && revoked.refused == s.copyPending().refused {
		s.recordSweep(found)
	}
	return found, nil
}
