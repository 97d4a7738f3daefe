package processes

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
)

// What a process of sshd does
//
// Titles change from release to release, so this file decides by what the kernel knows of
// a process: its program, its sockets, its user and the signals that it catches.
//
//	                          SIGHUP  SIGCHLD  SIGALRM
//	listener                  yes     yes      no       reloads, and reaps connections
//	before authentication     no      maybe    yes      LoginGraceTime
//	monitor after it          yes     no       no       passes signals on to its child
//	server of the channels    no      yes      no       reaps the programs of sessions
//
// Three kinds of title count as well, which all releases have in common: "[listener]", "[accepted]",
// and the bare account ("root", "root@pts/0"). No other word in brackets means anything here.

var (
	sshdProgram = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^sshd(-[a-z]+)?$`) })
	bareAccount = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[^\s\[\]@]+(@\S+)?$`) })
)

// IsSSHD reports whether a title is one that sshd gives to its processes. Since 9.8 sshd consists
// of several programs. One that was started by another name shows that name.
func IsSSHD(title string) bool {
	name, rest, _ := strings.Cut(title, ":")
	return strings.HasPrefix(rest, " ") && strings.Contains(name, "sshd") && !strings.ContainsAny(name, "/ \t\n\f\r")
}

// ServedBy returns what a title of sshd says of the connection that the process
// serves, such as "root [priv]"; ok is false if it serves none.
func ServedBy(title string) (state string, ok bool) {
	if !IsSSHD(title) {
		return title, false
	}
	_, state, _ = strings.Cut(title, ": ")
	return state, !strings.Contains(title, "[listener]")
}

// BelongsToSSHD reports whether the process is one of sshd's. A process that has ended has
// no title.
func (p Process) BelongsToSSHD() bool {
	return IsSSHD(p.Title) || (p.Title != "" && !p.script && sshdProgram().MatchString(p.program))
}

// isScript reports whether neither the title nor the executed file names sshd, although the kernel does.
// The kernel names a script's process after the script, such as /etc/init.d/sshd or sshd-keygen.
func (d Dir) isScript(p Process) bool {
	if first, _, _ := strings.Cut(p.Title, " "); strings.Contains(first, "sshd") {
		return false
	}
	exe, err := os.Readlink(d.File(p.PID, "exe"))
	return err == nil && !strings.Contains(filepath.Base(exe), "sshd")
}

// acceptsConnections reports whether the process is a listener of sshd, or a copy that a
// listener has just made of itself for a connection.
func (p Process) acceptsConnections() bool {
	return p.BelongsToSSHD() && ((p.catches(syscall.SIGHUP) && p.catches(syscall.SIGCHLD)) || strings.Contains(p.Title, "[listener]"))
}

// ServesConnection reports whether sshd started the process for one connection.
func (p Process) ServesConnection() bool { return p.BelongsToSSHD() && !p.acceptsConnections() }

// ServesChannels reports whether the process serves the sessions and forwardings of a
// connection, even if there are none. It proves that sshd has authenticated the client.
func (p Process) ServesChannels() bool {
	// A child that the listener has just forked resets the listener's handlers one by one, that of
	// SIGCHLD last. Meanwhile only its title tells it from a server of channels.
	state, ok := ServedBy(p.Title)
	if !p.ServesConnection() || state == "[accepted]" || strings.HasPrefix(p.Title, "sshd-auth: ") {
		return false
	}
	if p.catches(syscall.SIGCHLD) && !p.catches(syscall.SIGALRM) && !p.catches(syscall.SIGHUP) {
		return true
	}
	return ok && bareAccount().MatchString(state)
}

// TitledAccount returns the account that the title of a process of sshd names, or "". Before
// authentication nothing else tells which account the client wants.
func (p Process) TitledAccount() string {
	state, ok := ServedBy(p.Title)
	if !ok || strings.HasPrefix(state, "[") {
		return ""
	}
	name, _, _ := strings.Cut(state, "@")
	name, _, _ = strings.Cut(name, " ")
	return name
}

// SSHDListeners returns those of ListOwnSSHDs that may be told to reload: they listen, run the
// program sshd itself, and are in no container.
func (d Dir) SSHDListeners() (pids []int) {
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

// RunsSSHD looks at the file that a process executes, because a process can choose its title
// and its name. An upgrade may have deleted the file.
func (d Dir) RunsSSHD(pid int) bool {
	exe, err := os.Readlink(d.File(pid, "exe"))
	return err == nil && strings.TrimSuffix(filepath.Base(exe), " (deleted)") == "sshd"
}
