package system

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
)

// Determining the role of an sshd process
//
// Process titles change between OpenSSH releases, so this file relies on what the kernel knows about a
// process: its program, its sockets, its user and the signals that it catches.
//
//	role                      SIGHUP  SIGCHLD  SIGALRM  reason for the handlers
//	listener                  yes     yes      no       reloads, and reaps connections
//	before authentication     no      maybe    yes      enforces LoginGraceTime
//	monitor (authenticated)   yes     no       no       passes signals on to its child
//	server of the channels    no      yes      no       reaps the programs of sessions
//
// It also uses three kinds of title that all releases have in common: "[listener]", "[accepted]", and
// the bare account ("root", "root@pts/0"). Other words in brackets are ignored.

var (
	sshdProgram = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^sshd(-[a-z]+)?$`) })
	bareAccount = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[^\s\[\]@]+(@\S+)?$`) })
)

// IsSSHD reports whether title looks like the process title of an sshd, such as "sshd: root". Any
// program name that contains "sshd" is accepted, because OpenSSH has several programs since 9.8, and an
// sshd that was started under another name shows that name.
func IsSSHD(title string) bool {
	name, rest, _ := strings.Cut(title, ":")
	return strings.HasPrefix(rest, " ") && strings.Contains(name, "sshd") && !strings.ContainsAny(name, "/ \t\n\f\r")
}

// ServedBy returns the part of an sshd process title that describes the connection, such as "root
// [priv]". ok is false if the title is a listener's, or not sshd's at all.
func ServedBy(title string) (state string, ok bool) {
	if !IsSSHD(title) {
		return title, false
	}
	_, state, _ = strings.Cut(title, ": ")
	return state, !strings.Contains(title, "[listener]")
}

// BelongsToSSHD reports whether p is an sshd process, judging by its title or program name. It returns
// false for a process that has exited, which has no title.
func (p Process) BelongsToSSHD() bool {
	return IsSSHD(p.Title) || (p.Title != "" && !p.script && sshdProgram().MatchString(p.program))
}

// isScript reports whether p, whose kernel name begins with "sshd", is really a script such as
// /etc/init.d/sshd or sshd-keygen. The kernel names such a process after the script, while its first
// argument and its executable are the interpreter's.
func (d ProcDir) isScript(p Process) bool {
	if first, _, _ := strings.Cut(p.Title, " "); strings.Contains(first, "sshd") {
		return false
	}
	exe, err := os.Readlink(d.File(p.PID, "exe"))
	return err == nil && !strings.Contains(filepath.Base(exe), "sshd")
}

// acceptsConnections reports whether p is an sshd listener. It also returns true for a child that was
// just forked for a connection, as long as the child still looks like the listener.
func (p Process) acceptsConnections() bool {
	return p.BelongsToSSHD() && ((p.catches(syscall.SIGHUP) && p.catches(syscall.SIGCHLD)) || strings.Contains(p.Title, "[listener]"))
}

// ServesConnection reports whether sshd started the process for one connection.
func (p Process) ServesConnection() bool { return p.BelongsToSSHD() && !p.acceptsConnections() }

// ServesChannels reports whether the process serves the sessions and forwardings of a
// connection, even if there are none. It proves that sshd has authenticated the client.
func (p Process) ServesChannels() bool {
	// Use the process title to rule out a newly forked child of the listener. Such a child resets the
	// inherited signal handlers one by one, SIGCHLD last, so for a moment it has the same handlers as a
	// process that serves channels.
	state, ok := ServedBy(p.Title)
	if !p.ServesConnection() || state == "[accepted]" || strings.HasPrefix(p.Title, "sshd-auth: ") {
		return false
	}
	if p.catches(syscall.SIGCHLD) && !p.catches(syscall.SIGALRM) && !p.catches(syscall.SIGHUP) {
		return true
	}
	return ok && bareAccount().MatchString(state)
}

// TitledAccount returns the account name in the title of an sshd process, or "" if there is none.
// Before authentication, only the title shows which account the client has requested.
func (p Process) TitledAccount() string {
	state, ok := ServedBy(p.Title)
	if !ok || strings.HasPrefix(state, "[") {
		return ""
	}
	name, _, _ := strings.Cut(state, "@")
	name, _, _ = strings.Cut(name, " ")
	return name
}

// SSHDListeners returns the PIDs of the sshd processes that may be signaled to reload: those from
// ListOwnSSHDs that have a listening socket, execute a file named sshd, and are not in a container.
func (d ProcDir) SSHDListeners() (pids []int) {
	list, err := d.ListOwnSSHDs()
	if err != nil {
		return nil
	}

	own, err := os.Readlink(filepath.Join(string(d), "self", "ns", "pid"))
	if err != nil {
		return nil
	}

	for _, p := range list {
		theirs, err := os.Readlink(d.File(p.PID, "ns/pid"))
		if err == nil && theirs == own && d.RunsSSHD(p.PID) && len(d.ListeningSockets(p.PID)) > 0 {
			pids = append(pids, p.PID)
		}
	}
	return pids
}

// RunsSSHD reports whether the executable of a process is named sshd, even if an upgrade has deleted
// that file. It checks the executable because a process can choose its own title and name.
func (d ProcDir) RunsSSHD(pid int) bool {
	exe, err := os.Readlink(d.File(pid, "exe"))
	return err == nil && strings.TrimSuffix(filepath.Base(exe), " (deleted)") == "sshd"
}
