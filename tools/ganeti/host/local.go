package host

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"

	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/tools/ganeti"
)

// maxConfig is the size limit for reading Ganeti's config.data, which grows by a few kilobytes for each
// virtual machine.
const maxConfig = 256 << 20

// Local implements ganeti.Machine for the machine on which the process runs. Its methods may be called
// concurrently, even from several processes.
type Local struct {
	layout  paths.Layout
	program string // path of the rolekey executable
}

var _ ganeti.Machine = (*Local)(nil)

// NewLocal returns a Local that finds this machine's files through layout.
func NewLocal(layout paths.Layout) *Local {
	program, err := os.Executable()
	if err != nil {
		program = "/usr/sbin/rolekey"
	}
	return &Local{layout: layout, program: program}
}

func (l *Local) inGaneti(name string) string { return l.layout.In("/var/lib/ganeti/" + name) }

func (l *Local) inState(name string) string {
	return filepath.Join(l.layout.StateDir(), "ganeti", name)
}

func (l *Local) inRootSSH(name string) string {
	return filepath.Join(l.layout.RootHome(), ".ssh", name)
}

// findAccount returns the name of the account used for SSH. That is "root", or the user of this process
// in a cluster that runs without privileges.
func findAccount() string {
	if os.Geteuid() != 0 {
		if u, err := user.Current(); err == nil {
			return u.Username
		}
	}
	return "root"
}

// ReadConfig implements ganeti.Machine.
func (l *Local) ReadConfig(context.Context) (ganeti.Config, error) {
	path := l.inGaneti("config.data")
	data, err := atomicfile.ReadPlain(path, maxConfig)
	defer clear(data)
	if errors.Is(err, fs.ErrNotExist) {
		return ganeti.Config{}, fmt.Errorf("%w: only Ganeti's master candidates have a configuration", err)
	}
	if err != nil {
		return ganeti.Config{}, fmt.Errorf("read Ganeti's configuration: %w", err)
	}
	return ganeti.ParseConfig(data)
}

// RunRolekey implements ganeti.Machine.
func (l *Local) RunRolekey(ctx context.Context, input []byte, args ...string) (ganeti.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, longCall)
	defer cancel()
	cmd := newCommand(ctx, l.program, args...)
	if l.layout.Root != "" {
		cmd.Env = append(cmd.Env, "ROLEKEY_ROOT="+l.layout.Root)
	}
	return captureOutput(ctx, cmd, input)
}
