// Package systemd reads sshd's logins from the journal, lists and stops the processes of
// SSH sessions, and lists the sockets for which systemd starts sshd.
// It runs journalctl and systemctl, because the program is built without cgo.
package systemd

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"time"

	"rolekey/internal/paths"
	"rolekey/internal/slack"
	"rolekey/noded/internal/proctable"
	"rolekey/noded/processes"
)

// Host is a machine that systemd has booted.
type Host struct {
	at   paths.Layout
	proc processes.Dir
	boot string
	// shared says that the node has only a folder of this machine, so that other processes are not its own.
	shared bool

	table   *proctable.Table                      // nil: that of proc
	facts   atomic.Pointer[map[int]*processFacts] // of the last list
	panes   paneOwners
	sockets socketCache
}

// Open returns the machine whose files are below a root, or nil if systemd does not run there;
// see sd_booted(3). The Host runs only programs that are below that root.
func Open(at paths.Layout) *Host {
	h := &Host{at: at, proc: processes.System, boot: ReadBootID(), shared: at.Root != ""}
	if h.boot == "" || FindProgram(h.at, "journalctl") == "" {
		return nil
	}
	return h
}

// ReadBootID returns the ID of this boot as the journal writes it, or "" if it cannot be read.
// A container has its own ID, which older releases of systemd hide from a unit with ProtectProc.
func ReadBootID() string {
	const file = "/proc/sys/kernel/random/boot_id"
	text, err := os.ReadFile("/proc/1/root" + file)
	if err != nil {
		text, _ = os.ReadFile(file)
	}
	return strings.ReplaceAll(strings.TrimSpace(string(text)), "-", "")
}

// FindProgram returns the path of one of systemd's programs, or "" if systemd does not run; see sd_booted(3).
func FindProgram(at paths.Layout, name string) string {
	if _, err := os.Lstat(at.In("/run/systemd/system")); err != nil {
		return ""
	}
	for _, dir := range []string{"/usr/sbin/", "/usr/bin/", "/sbin/", "/bin/"} {
		if path, err := exec.LookPath(at.In(dir + name)); err == nil {
			return path
		}
	}
	return ""
}

func (h *Host) newCommand(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, FindProgram(h.at, program), args...)
	cmd.Env = []string{"PATH=/usr/bin:/bin", "LC_ALL=C"}
	cmd.Dir = "/"
	cmd.WaitDelay = slack.Add(time.Second)
	return cmd
}
