package client

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/crypto/ssh"

	"rolekey/internal/bounded"
	"rolekey/internal/input/pubkeys"
)

// This file finds the public key that authenticated the SSH session in which a process was started. It
// reads proc(5) and the file that sshd writes with "ExposeAuthInfo yes". A user who is root in the
// session can forge both, so the result is only for audit records and must not be used to grant access.

const (
	authVariable = "SSH_USER_AUTH="
	maxFile      = 1 << 20 // maximum bytes read from a file in /proc or from sshd's auth info file
	maxAncestors = 64
	maxNesting   = 3 // maximum depth of nested tmux or screen sessions
)

// multiplexers maps the process name of a terminal multiplexer's server to the process name of its
// clients. screen uses the same name for both.
var multiplexers = map[string]string{"tmux: server": "tmux: client", "screen": "screen"}

// ProcDir is where proc(5) is mounted.
type ProcDir string

// FindSessionKey returns the SHA256 fingerprint of the key that authenticated this process's SSH session, or
// "" if it is unknown.
func FindSessionKey() string { return ProcDir("/proc").Find(os.Getpid()) }

// Find returns the SHA256 fingerprint of the key that authenticated the SSH session of process pid, or
// "" if it is unknown. It also searches the environments of the process's ancestors, because sudo and
// "su -" clear the environment.
//
// Inside tmux or screen, the environment comes from whoever started the server. There Find uses the key
// of the currently attached clients instead, provided that they all have the same one.
func (p ProcDir) Find(pid int) string { return p.find(pid, maxNesting) }

func (p ProcDir) find(pid, nesting int) string {
	line := p.listAncestors(pid)
	for _, a := range line[min(1, len(line)):] {
		if client, ok := multiplexers[a.name]; ok {
			return p.findAttached(a.pid, client, nesting-1)
		}
	}
	for _, a := range line {
		if file := p.readVariable(a.pid); file != "" {
			return readKey(file)
		}
	}
	return ""
}

// findAttached returns the SSH key fingerprint of the clients that are attached to a tmux or screen
// server. The parameters server and client are the server's process ID and the clients' process
// name. A client is attached if the server has the client's terminal open. The result is "" if
// there are no clients or their keys differ.
func (p ProcDir) findAttached(server int, client string, nesting int) string {
	if nesting < 0 {
		return ""
	}

	terminals := p.listTerminals(server)
	var keys []string
	entries, _ := os.ReadDir(string(p)) // on error, no client is found
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == server || p.describe(pid).name != client {
			continue
		}
		if terminal, err := os.Readlink(p.path(pid, "fd/0")); err == nil && slices.Contains(terminals, terminal) {
			keys = append(keys, p.find(pid, nesting))
		}
	}

	keys = slices.Compact(keys)
	if len(keys) != 1 {
		return ""
	}
	return keys[0]
}

func (p ProcDir) listTerminals(pid int) (list []string) {
	entries, _ := os.ReadDir(p.path(pid, "fd")) // the process may have ended
	for _, e := range entries {
		target, err := os.Readlink(p.path(pid, "fd/"+e.Name()))
		if err == nil && ((strings.HasPrefix(target, "/dev/pts/") && target != "/dev/pts/ptmx") || strings.HasPrefix(target, "/dev/tty")) {
			list = append(list, target)
		}
	}
	return list
}

type process struct {
	pid, parent int
	name        string
}

// listAncestors returns the process pid, its parent, and so on. It stops before sshd, whose environment
// may come from the SSH session of whoever started the daemon.
func (p ProcDir) listAncestors(pid int) (line []process) {
	for pid > 1 && len(line) < maxAncestors {
		a := p.describe(pid)
		if a.name == "sshd" || a.name == "sshd-session" {
			break
		}
		line = append(line, a)
		pid = a.parent
	}
	return line
}

// describe reads the name and the parent of a process from /proc/PID/stat. In that file, the name is
// enclosed in parentheses and may contain any character.
func (p ProcDir) describe(pid int) process {
	stat := readFile(p.path(pid, "stat"))
	out := process{pid: pid}
	from, to := bytes.IndexByte(stat, '('), bytes.LastIndexByte(stat, ')')
	if from < 0 || to < from {
		return out
	}
	if fields := strings.Fields(string(stat[to+1:])); len(fields) > 1 {
		out.parent, _ = strconv.Atoi(fields[1]) // on error the parent is 0, which stops listAncestors
	}
	out.name = string(stat[from+1 : to])
	return out
}

func (p ProcDir) readVariable(pid int) string {
	for v := range bytes.SplitSeq(readFile(p.path(pid, "environ")), []byte{0}) {
		if value, ok := bytes.CutPrefix(v, []byte(authVariable)); ok {
			return string(value)
		}
	}
	return ""
}

func (p ProcDir) path(pid int, name string) string {
	return filepath.Join(string(p), strconv.Itoa(pid), name)
}

// readKey returns the fingerprint of the first public key in a file that sshd wrote.
func readKey(file string) string {
	if !strings.HasPrefix(filepath.Base(file), "sshauth.") {
		return ""
	}
	for line := range bytes.Lines(readFile(file)) {
		if text, ok := bytes.CutPrefix(line, []byte("publickey ")); ok {
			if key, _, _, err := pubkeys.ParseAuthorizedKey(string(text)); err == nil {
				return ssh.FingerprintSHA256(key)
			}
		}
	}
	return ""
}

// readFile returns up to maxFile bytes of the named file. It returns nil if the file cannot be opened
// or is not a regular file.
func readFile(name string) []byte {
	f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	defer func() { _ = f.Close() }()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	text, _ := bounded.ReadStart(f, maxFile) // on error, return the bytes read so far
	return text
}
