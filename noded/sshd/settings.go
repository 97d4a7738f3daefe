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

// Settings are what this machine's sshd has said about itself.
type Settings struct {
	*Logins
	Account    sshkeys.Account // whose SSH files the cluster manages
	KnownHosts sshkeys.File
	Options    sshkeys.Options // for lines of authorized_keys
	HostKeys   []cluster.SSHKey
	Port       uint16 // 0: unknown
	Answer     int    // a number that grows each time that sshd is asked again
	Stamp      string // changes only with the files of sshd, its configuration and its host keys

	server  *Server // that has answered; nil for fallback settings
	version sshkeys.Version
	conf    sshkeys.Config // for a login from this machine
}

// PidFile returns the file in which sshd notes its process, or "".
func (s *Settings) PidFile() string { return s.conf.Source.PidFile }

// IsQuiet reports whether sshd does not log who logs in.
func (s *Settings) IsQuiet() bool { return s.conf.IsQuiet() }

// AcceptedKeySpec returns a kind of key that sshd accepts from this machine.
func (s *Settings) AcceptedKeySpec() (spec cluster.SSHKeySpec, ok bool) {
	return s.conf.AcceptedKeySpec()
}

// OffersHostKey reports whether sshd's configuration lets it use a host key.
func (s *Settings) OffersHostKey(k cluster.SSHKey) bool { return s.conf.OffersHostKey(k) }

// HasStrictPenalties reports whether sshd would block a node for the logins of verify that must fail.
// A node makes at most two of them in 15 seconds.
func (s *Settings) HasStrictPenalties() bool {
	p := s.conf.ReadPenalties()
	return p.Failure > 0 && (2*p.Failure >= min(p.Least, 15*time.Second) || p.Bits < 32)
}

// Told reports whether sshd has told its configuration. If not, noded.toml has what is needed.
func (s *Settings) Told() bool { return s.conf.Answered() }

// ReadOrder returns the account's key files in the order in which sshd reads them, or nil if
// that is not known.
func (s *Settings) ReadOrder() []string {
	paths, _ := s.conf.AllAuthorizedKeys(s.Account) // the error is reported with the logins
	return paths
}

// File returns an authorized_keys file of the account.
func (s *Settings) File(path string) sshkeys.File {
	return sshkeys.File{Path: path, Account: s.Account, Lax: s.lax}
}

// EarlierFile returns a file that has had the cluster's keys. It may be another account's, so a write
// repairs it only if it is in this account's home, or if sshd reads it for this account.
func (s *Settings) EarlierFile(path string) sshkeys.File {
	f := s.File(path)
	isOwn := isInHome(s.Account, path) || s.conf.ReadsFile(s.Account, s.version, path)
	f.Lax = f.Lax || !isOwn
	return f
}

// ask asks sshd for everything but Logins.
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
	// A node cannot join without host keys, but the keys that sshd accepts do not depend
	// on them.
	set.HostKeys, err = s.readHostKeys(set.conf)
	s.logOmittedHostKeys(err)
	return set, nil
}

// askConfig asks for the configuration that holds for a login from this machine. An sshd
// that does not answer is no failure if noded.toml has all that is needed.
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

// Fallback returns settings for files in which an earlier run of noded authorized keys. It
// serves to revoke keys while sshd has not told its configuration to this run. It returns
// nil without such files. A path that looks like a pattern, or has tokens, is no target.
func (s *Server) Fallback(ctx context.Context, files []string) *Settings {
	s.mu.Lock()
	defer s.mu.Unlock()
	account, _ := s.Account() // keys are revoked without one, too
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

// Program returns sshd with the arguments that a question to it needs.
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
