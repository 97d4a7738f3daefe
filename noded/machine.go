package noded

import (
	"fmt"
	"path/filepath"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"rolekey/internal/report/audit"
	"rolekey/noded/identity"
	"rolekey/noded/rootkey"
	"rolekey/noded/sshcommand"
	"rolekey/noded/sshd"
	"rolekey/noded/sshfiles"
)

// machine holds the local resources that noded uses whether or not the machine is in a cluster.
type machine struct {
	cfg     *Config
	log     *zap.Logger
	sshd    *sshd.Server
	command *sshcommand.Command
	keys    *rootkey.Set // root's SSH keys for logging in to other nodes
	masterd *localMasterd
	crash   func(step string) error // test hook that injects a failure before the named step; normally nil

	searching chan struct{} // semaphore held while the audit logs are searched
}

func newMachine(cfg *Config) *machine {
	m := &machine{cfg: cfg, log: cfg.Log, sshd: sshd.New(cfg.sshd()), masterd: newLocalMasterd(cfg.Paths, cfg.DialLocal)}
	m.searching = make(chan struct{}, 1)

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

// file returns the path of the named file in the node directory.
func (m *machine) file(name string) string { return filepath.Join(m.cfg.Paths.NodeDir(), name) }

// step marks a point at which tests can simulate a crash. Outside tests it returns nil.
func (m *machine) step(name string) error {
	if m.crash == nil {
		return nil
	}
	return m.crash(name)
}

// sshFiles returns the manager of this machine's SSH files, such as authorized_keys, for the cluster
// and node in id.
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

// Harden disables core dumps and marks the process as not dumpable. This keeps the keys in its memory
// from being dumped to disk or read by other processes of the same user (guarantee G6 in
// docs/security.rst).
func Harden() error {
	if err := unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}); err != nil {
		return fmt.Errorf("forbid core dumps: %w", err)
	}
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("forbid core dumps: %w", err)
	}
	return nil
}
