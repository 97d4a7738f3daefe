package system

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"time"

	"rolekey/internal/paths"
	"rolekey/internal/slack"
)

// The code in systemd*.go reads sshd's logins from the journal, lists and stops the processes of SSH
// sessions, and lists the sockets for which systemd starts sshd. It runs journalctl and systemctl
// instead of linking libsystemd, because Rolekey is built without cgo.
//
// In this code, a scope is a systemd scope unit: the cgroup that holds the processes of a logind
// session or of a tmux pane.

// Systemd gives access to the journal, sessions and units of a machine that runs systemd.
type Systemd struct {
	at   paths.Layout
	proc ProcDir
	boot string
	// shared is true if the node is confined to a directory of this machine (Layout.Root is set), so
	// that the machine's processes cannot be assumed to belong to the node.
	shared bool

	table   *ProcessTable                         // process table to use; nil means the default table for proc
	facts   atomic.Pointer[map[int]*processFacts] // cached facts from the latest process scan, keyed by PID
	panes   paneOwners
	sockets socketCache
}

// OpenSystemd returns the Host for the given file system tree. It returns nil if systemd does not run there
// (see sd_booted(3)), or if journalctl or the boot ID is unavailable. The Host runs only programs from
// that tree.
func OpenSystemd(at paths.Layout) *Systemd {
	h := &Systemd{at: at, proc: Proc, boot: ReadBootID(), shared: at.Root != ""}
	if h.boot == "" || FindProgram(h.at, "journalctl") == "" {
		return nil
	}
	return h
}

// ReadBootID returns the current boot ID in the journal's format, or "" if it cannot be read. It first
// tries the kernel's boot_id file as PID 1 sees that file. The reason is that a container has its own
// boot ID, and older versions of systemd hide this ID from a unit with ProtectProc.
func ReadBootID() string {
	const file = "/proc/sys/kernel/random/boot_id"
	text, err := os.ReadFile("/proc/1/root" + file)
	if err != nil {
		text, _ = os.ReadFile(file)
	}
	return strings.ReplaceAll(strings.TrimSpace(string(text)), "-", "")
}

// FindProgram returns the path of the systemd tool with the given name. It returns "" if the tool is
// missing or systemd does not run (see sd_booted(3)).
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

func (h *Systemd) newCommand(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, FindProgram(h.at, program), args...)
	cmd.Env = []string{"PATH=/usr/bin:/bin", "LC_ALL=C"}
	cmd.Dir = "/"
	cmd.WaitDelay = slack.Add(time.Second)
	return cmd
}
