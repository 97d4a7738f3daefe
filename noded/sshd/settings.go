package sshd

import (
	"cmp"
	"context"
	"path/filepath"
	"strings"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

const defaultProgram = "/usr/sbin/sshd"

// Settings is the effective configuration of this machine's sshd, as sshd reports it.
type Settings struct {
	*Logins
	Account     sshkeys.Account // the account whose SSH files the cluster manages
	KnownHosts  sshkeys.File
	Options     sshkeys.Options // how to format authorized_keys lines for this version of sshd
	HostKeys    []cluster.SSHKey
	Port        uint16 // sshd's first port, or 0 if unknown
	Answer      int    // generation number; grows each time the settings are read from sshd
	Fingerprint string // fingerprint of sshd's program, configuration and host key files only

	server  *Server // the Server that read these settings; nil if they come from Fallback
	version sshkeys.Version
	conf    sshkeys.Config // sshd's configuration for a login from this machine
}

// PidFile returns the path of sshd's pid file, or "" if it has none.
func (s *Settings) PidFile() string { return s.conf.Source.PidFile }

// IsQuiet reports whether sshd's LogLevel is too low to log successful logins.
func (s *Settings) IsQuiet() bool { return s.conf.IsQuiet() }

// AcceptedKeySpec returns a kind of key that sshd accepts from this machine.
func (s *Settings) AcceptedKeySpec() (spec cluster.SSHKeySpec, ok bool) {
	return s.conf.AcceptedKeySpec()
}

// OffersHostKey reports whether sshd's configuration allows it to present the host key k to clients.
func (s *Settings) OffersHostKey(k cluster.SSHKey) bool { return s.conf.OffersHostKey(k) }

// HasStrictPenalties reports whether sshd's penalties for failed logins would block a node during
// gnt-cluster verify. Verify has nodes make test logins that are meant to fail, at most two per node in
// 15 seconds.
func (s *Settings) HasStrictPenalties() bool {
	p := s.conf.ReadPenalties()
	return p.Failure > 0 && (2*p.Failure >= min(p.Least, 15*time.Second) || p.Bits < 32)
}

// Told reports whether these settings come from a successful query of sshd. If not, they come from the
// overrides in noded.toml or from Fallback.
func (s *Settings) Told() bool { return s.conf.Answered() }

// ReadOrder returns the account's key files in the order in which sshd reads them, or nil if
// that is not known.
func (s *Settings) ReadOrder() []string {
	paths, _ := s.conf.AllAuthorizedKeys(s.Account) // this error is reported when the logins are evaluated
	return paths
}

// File returns the sshkeys.File for an authorized_keys file of the managed account at path.
func (s *Settings) File(path string) sshkeys.File {
	return sshkeys.File{Path: path, Account: s.Account, Lax: s.lax}
}

// EarlierFile is like File, for a path that held the cluster's keys in the past. Such a file may belong
// to another account. So a write repairs the file's owner and mode in only two cases: the file is in
// the managed account's home, or sshd reads the file for that account.
func (s *Settings) EarlierFile(path string) sshkeys.File {
	f := s.File(path)
	isOwn := isInHome(s.Account, path) || s.conf.ReadsFile(s.Account, s.version, path)
	f.Lax = f.Lax || !isOwn
	return f
}

// ask queries sshd and returns new Settings. It does not fill in their Logins field.
func (s *Server) ask(ctx context.Context) (*Settings, error) {
	account, err := s.Account()
	if err != nil {
		return nil, err
	}

	set := s.newSettings(ctx, account)
	set.server = s
	if set.conf, err = s.askConfig(ctx, account.Name); err != nil {
		return nil, err
	}
	if len(set.conf.Port) > 0 {
		set.Port = set.conf.Port[0]
	}

	// Only log an error in the host keys. A node cannot join without them, but they do not affect which
	// login keys sshd accepts.
	set.HostKeys, err = s.readHostKeys(set.conf)
	s.logOmittedHostKeys(err)
	return set, nil
}

// askConfig queries sshd for the configuration that applies to a login from this machine. If the query
// fails but noded.toml specifies both the key file and the host keys, it returns an empty configuration
// and no error.
func (s *Server) askConfig(ctx context.Context, account string) (sshkeys.Config, error) {
	o := &s.cfg.Overrides
	l := sshkeys.Login{User: account, From: s.cfg.bindAddress(), To: s.cfg.bindAddress(), Port: s.cfg.Port}
	conf, err := s.program(ctx).Ask(ctx, l)
	if err != nil && o.AuthorizedKeys != "" && len(o.HostKeys) > 0 {
		s.cfg.Log.Debug("sshd does not tell its configuration", zap.Error(err))
		conf, err = sshkeys.Config{}, nil
	}
	if err == nil {
		s.asked[conf.Alike(l)] = Question{l, conf}
	}
	return conf, err
}

// Fallback returns substitute settings, so that noded can revoke keys even if no query of sshd has
// succeeded since noded started.
//
// The given paths are the key files that an earlier run of noded wrote. They become the Targets of the
// result, except for paths that look like a glob pattern or contain % tokens. Fallback returns nil if
// no paths are given.
func (s *Server) Fallback(ctx context.Context, files []string) *Settings {
	s.mu.Lock()
	defer s.mu.Unlock()

	account, _ := s.Account() // keys must be revoked even if the account is unknown
	if len(files) == 0 {
		return nil
	}

	set := s.newSettings(ctx, account)
	set.Logins = &Logins{}
	for _, path := range files {
		hasOwner := account.Name != "" || isPresent(path)
		if hasOwner && !sshkeys.IsPattern(path) && !strings.Contains(path, "%") {
			set.Targets = append(set.Targets, set.EarlierFile(path))
		}
	}
	return set
}

func (s *Server) newSettings(ctx context.Context, a sshkeys.Account) *Settings {
	version := s.program(ctx).Version
	return &Settings{Account: a, KnownHosts: s.knownHosts(a), Options: sshkeys.OptionsFor(version), version: version}
}

func (s *Server) knownHosts(a sshkeys.Account) sshkeys.File {
	return sshkeys.File{Path: cmp.Or(s.cfg.Overrides.KnownHosts, filepath.Join(a.Home, ".ssh", "known_hosts")), Account: a}
}

// Program returns sshd's path and version, and the arguments needed to query its configuration.
func (s *Server) Program(ctx context.Context) sshkeys.SSHD {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.program(ctx)
}

func (s *Server) program(ctx context.Context) sshkeys.SSHD {
	p := sshkeys.SSHD{Path: s.programPath()}
	if s.cfg.Overrides.SSHDConfig != "" {
		p.Args = []string{"-f", s.cfg.Overrides.SSHDConfig}
	}
	p.Args = append(p.Args, s.runningOptions()...)

	if s.version == nil {
		v, err := sshkeys.ProbeSSHD(ctx, p.Path)
		if err != nil {
			v = sshkeys.Version(s.recallRecord().Version)
			s.cfg.Log.Warn("sshd does not tell its version", zap.Stringer("recorded", v), zap.Error(err))
		}
		s.version = &v
	}
	p.Version = *s.version
	return p
}

func (s *Server) programPath() string { return cmp.Or(s.cfg.Overrides.SSHD, defaultProgram) }
