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
	"rolekey/noded/system"
	"rolekey/sshkeys"
)

// Server is this machine's sshd. Its settings are read when they are first needed, and
// read again after a failure and after a change of sshd, its configuration or the managed account.
type Server struct {
	cfg     Config
	host    *system.Systemd // nil if the machine does not run systemd
	store   *recordStore    // shared with the Servers of this machine's other sshd instances
	others  otherServers
	options []string    // sshd's command-line options; if nil, they are read from the running process
	several atomic.Bool // set once sshd has been seen to require several authentication methods

	mu          sync.Mutex
	found       *Settings // the latest settings; nil until sshd has been queried successfully
	fingerprint string    // result of newFingerprint when the settings were read, for detecting changes
	old         bool      // the cached settings are outdated, so sshd must be queried again
	needsUpdate bool      // the next call of Settings must update the cached settings
	problem     error     // error of the last update of the cached settings
	peers       peers     // the candidates whose logins are evaluated in found.Logins
	judged      bool      // the cached settings have been evaluated for the current peers
	asked       map[string]Question
	version     *sshkeys.Version
	answers     int
	seen        *recordedProcess // the last listening sshd seen since noded started
	socket      system.SSHSocket // the systemd socket unit that starts this sshd; see findOwnSocket

	askedForPeople    map[string]sshkeys.Config
	unsupportedKeyLog sync.Once

	askingAboutAccounts sync.Mutex // serializes askAboutAccount; locked before mu
}

// New returns a Server for the sshd that cfg describes. It does not query sshd yet.
func New(cfg Config) *Server {
	return &Server{cfg: cfg, store: new(recordStore), host: system.OpenSystemd(cfg.Paths), others: otherServers{byArgs: map[string]*Server{}}}
}

// Settings returns sshd's cached settings. It queries sshd first if no query has succeeded yet, or
// after Forget.
func (s *Server) Settings(ctx context.Context) (*Settings, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.needsUpdate || s.found == nil || s.found.Logins == nil {
		s.needsUpdate = false
		s.problem = s.update(ctx)
	}
	if s.found == nil || s.found.Logins == nil {
		return nil, fmt.Errorf("read the configuration of sshd: %w", s.problem)
	}
	return s.found, nil
}

// Current is like Settings, but first checks whether sshd or its configuration has changed, and if so
// reads the settings again.
func (s *Server) Current(ctx context.Context) (*Settings, error) {
	s.checkFingerprint()
	return s.Settings(ctx)
}

// CurrentFor is like Current, but also sets which logins are evaluated. From this call on,
// Settings.Logins describes whether the candidates in v's map can log in to the local node. The
// parameter node is the local node's ID.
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
	s.needsUpdate = true
}

// Problem returns a message that says why the last attempt to read sshd's configuration failed, or ""
// if it did not fail.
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
		s.needsUpdate = true
	}
}

func (s *Server) checkFingerprint() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.found != nil && !s.old && s.fingerprint != s.newFingerprint() {
		s.cfg.Log.Info("sshd or its configuration changed")
		s.old = true
	}
	s.needsUpdate = s.needsUpdate || s.old || !s.judged
}

func (s *Server) update(ctx context.Context) error {
	if s.found == nil || s.old {
		if err := s.read(ctx); err != nil {
			return err
		}
		// Without host keys, query sshd again next time: the keys may not have been generated yet.
		s.old = len(s.found.HostKeys) == 0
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

// read queries sshd and replaces s.found. If the query fails, as after a mistake in sshd_config, the
// old settings are kept, because the running sshd still uses them, too.
func (s *Server) read(ctx context.Context) error {
	for range 3 {
		fingerprint := s.newFingerprint() // taken before the query, so that a change during it is detected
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
		next.Fingerprint, _, _ = strings.Cut(fingerprint, optionsSeparator)

		s.found = next
		s.fingerprint = fingerprint
		s.judged = false
		s.socket = s.findOwnSocket(ctx)

		if s.newFingerprint() == fingerprint {
			// Nothing changed during the query, and sshd's output revealed no further files to watch.
			break
		}
	}
	return nil
}

// noteMethods sets s.several if c requires several authentication methods. The flag is never cleared,
// because sessions outlast a change of the configuration.
func (s *Server) noteMethods(c sshkeys.Config) {
	if c.DemandsSeveralMethods() {
		s.several.Store(true)
	}
}
