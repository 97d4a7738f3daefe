package sshd

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/internal/systemd"
	"rolekey/sshkeys"
)

// Server is this machine's sshd. Its settings are read when they are first needed, and
// read again after a failure and after a change of sshd or its configuration.
type Server struct {
	cfg     Config
	host    *systemd.Host // nil: systemd does not run
	store   *recordStore  // the other sshd share it
	others  otherServers
	options []string    // of the command line; nil: those of the process in the pid file
	several atomic.Bool // during this run, a login to the account has needed several methods

	mu      sync.Mutex
	found   *Settings // the newest ones; nil: none yet
	stamp   string    // of sshd and its configuration when found was read
	old     bool      // sshd or its configuration has changed since
	look    bool      // the next call of Settings updates found
	problem error     // of the last update
	peers   peers     // the candidates whose logins found.Logins judges
	judged  bool      // found.Logins is about peers
	asked   map[string]Question
	version *sshkeys.Version
	answers int
	seen    *recordedProcess  // the last listener of this run
	socket  systemd.SSHSocket // see findOwnSocket

	askedForPeople    map[string]sshkeys.Config
	unsupportedKeyLog sync.Once

	askingAboutAccounts sync.Mutex // is taken before mu
}

// New returns the sshd that cfg describes. It asks sshd nothing yet.
func New(cfg Config) *Server {
	return &Server{cfg: cfg, store: new(recordStore), host: systemd.Open(cfg.Paths), others: otherServers{byArgs: map[string]*Server{}}}
}

// Settings returns the settings as they were read last. It reads them first if that has
// not succeeded yet, or after Forget.
func (s *Server) Settings(ctx context.Context) (*Settings, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.look || s.found == nil || s.found.Logins == nil {
		s.look = false
		s.problem = s.update(ctx)
	}
	if s.found == nil || s.found.Logins == nil {
		return nil, fmt.Errorf("read the configuration of sshd: %w", s.problem)
	}
	return s.found, nil
}

// Current returns the settings after it has looked for changes of sshd and its
// configuration.
func (s *Server) Current(ctx context.Context) (*Settings, error) {
	s.checkStamp()
	return s.Settings(ctx)
}

// CurrentFor does what Current does. From now on Settings.Logins tells how sshd treats the
// candidates of this map when they log in to this node.
func (s *Server) CurrentFor(ctx context.Context, v *candmap.View, node cluster.NodeID) (*Settings, error) {
	s.expect(peersOf(v, node))
	return s.Current(ctx)
}

// Forget makes the next call of Settings ask sshd again.
func (s *Server) Forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.old = true
	s.judged = false
	s.look = true
}

// Problem says why sshd does not tell its configuration at present, or returns "".
func (s *Server) Problem() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.problem == nil {
		return ""
	}
	return "sshd does not tell its configuration, so the cluster's keys stay in the same files: " + s.problem.Error()
}

func (s *Server) expect(p peers) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !reflect.DeepEqual(p, s.peers) {
		s.peers = p
		s.judged = false
		s.look = true
	}
}

func (s *Server) checkStamp() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.found != nil && !s.old && s.stamp != s.newStamp() {
		s.cfg.Log.Info("sshd or its configuration changed")
		s.old = true
	}
	s.look = s.look || s.old || !s.judged
}

func (s *Server) update(ctx context.Context) error {
	if s.found == nil || s.old {
		if err := s.read(ctx); err != nil {
			return err
		}
		s.old = len(s.found.HostKeys) == 0 // ask again: they may still be generated
	}
	if s.judged {
		return nil
	}
	l, err := s.judge(ctx, s.found)
	if err != nil {
		return err
	}
	next := *s.found
	next.Logins = l
	s.found = &next
	s.judged = true
	return nil
}

// read replaces the settings. If sshd does not answer, as after a mistake in
// sshd_config, the old settings stay: the sshd that runs still follows them, too.
func (s *Server) read(ctx context.Context) error {
	for range 3 {
		stamp := s.newStamp() // before the answer, so that a later change is seen
		s.version = nil
		s.asked = map[string]Question{}
		s.askedForPeople = map[string]sshkeys.Config{}

		next, err := s.ask(ctx)
		if err != nil {
			return err
		}

		if s.found != nil {
			next.Logins = s.found.Logins
		}
		s.noteMethods(next.conf)
		s.answers++
		next.Answer = s.answers
		next.Stamp, _, _ = strings.Cut(stamp, optionsSeparator)

		s.found = next
		s.stamp = stamp
		s.judged = false
		s.socket = s.findOwnSocket(ctx)

		if s.newStamp() == stamp { // the answer named no further files to watch
			break
		}
	}
	return nil
}

// noteMethods is never undone, because sessions outlast a change of the configuration.
func (s *Server) noteMethods(c sshkeys.Config) {
	if c.DemandsSeveralMethods() {
		s.several.Store(true)
	}
}
