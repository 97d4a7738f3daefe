package noded

import (
	"fmt"
	"path/filepath"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/noded/identity"
	"rolekey/noded/localmasterd"
	"rolekey/noded/rootkey"
	"rolekey/noded/sshcommand"
	"rolekey/noded/sshd"
	"rolekey/noded/sshfiles"
)

// machine is what noded uses of this machine, in a cluster or not.
type machine struct {
	cfg      *Config
	log      *zap.Logger
	sshd     *sshd.Server
	command  *sshcommand.Command
	keys     *rootkey.Set // of root
	masterd  *localmasterd.Masterd
	crash    func(step string) error // nil, or a test's failure before a step
	instance instance
}

func newMachine(cfg *Config) *machine {
	m := &machine{cfg: cfg, log: cfg.Log, sshd: sshd.New(cfg.sshd()), masterd: localmasterd.New(cfg.Paths, cfg.DialLocal)}
	m.instance = instance{cluster.NewUUID(), time.Now()}
	m.command = sshcommand.New(sshcommand.Config{
		SSHD:    m.sshd,
		Paths:   cfg.Paths,
		Program: cfg.Program,
		From:    cfg.bindAddress(),
		DialSSH: cfg.DialSSH,
		Reload:  cfg.ReloadSSHD,
		Now:     cfg.now,
		Log:     m.log,
		Step:    m.step,
	})
	m.keys = rootkey.New(rootkey.Config{Dir: cfg.Paths.SSHDir(), Now: cfg.now, FileTime: cfg.FileTime, Step: m.step})
	return m
}

// file returns the path of a file in the node folder.
func (m *machine) file(name string) string { return filepath.Join(m.cfg.Paths.NodeDir(), name) }

// step is where tests make a crash.
func (m *machine) step(name string) error {
	if m.crash == nil {
		return nil
	}
	return m.crash(name)
}

// sshFiles returns the SSH files of this machine for an identity.
func (m *machine) sshFiles(id identity.Identity, log *audit.Log) *sshfiles.Files {
	return sshfiles.New(m.configureSSHFiles(id, log))
}

func (m *machine) configureSSHFiles(id identity.Identity, log *audit.Log) sshfiles.Config {
	return sshfiles.Config{
		Cluster:    id.Cluster,
		Node:       id.Node,
		SSHD:       m.sshd,
		Command:    m.command,
		Paths:      m.cfg.Paths,
		Addresses:  m.cfg.Addresses,
		Identities: m.keys.Identities,
		Audit:      log,
		Log:        m.log,
		Now:        m.cfg.now,
	}
}

// Harden keeps the process's memory, which holds keys, away from disks and
// from other processes of the same user: no core dumps, not dumpable (G6).
func Harden() error {
	if err := unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}); err != nil {
		return fmt.Errorf("forbid core dumps: %w", err)
	}
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("forbid core dumps: %w", err)
	}
	return nil
}
