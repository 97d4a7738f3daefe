// Package sessionkey finds the key of the SSH session from which a process was started. It reads
// proc(5) and the file that sshd writes with "ExposeAuthInfo yes". Root in the session can forge
// both, so the result is for records only, and must grant nothing.
package sessionkey

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/crypto/ssh"

	"rolekey/internal/sshparse"
)

const (
	authVariable = "SSH_USER_AUTH="
	maxFile      = 1 << 20 // bytes that are read of an environment or an authentication file
	maxAncestors = 64
	maxNesting   = 3 // of terminal multiplexers
)

// multiplexers maps the process names of the servers of terminal multiplexers to those of their
// clients. screen has one name for both.
var multiplexers = map[string]string{"tmux: server": "tmux: client", "screen": "screen"}

// Proc is where proc(5) is mounted.
type Proc string

// FindOwn returns the SHA256 fingerprint of the key of this process's session, or "".
func FindOwn() string { return Proc("/proc").Find(os.Getpid()) }

// Find returns the SHA256 fingerprint of the key of a process's session, or "". It looks at the
// ancestors, because sudo and "su -" clear the environment. Inside tmux or screen the environment
// is that of whoever started the server, so the attached clients decide, if they agree.
func (p Proc) Find(pid int) string { return p.find(pid, maxNesting) }

func (p Proc) find(pid, nesting int) string {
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

// findAttached returns the key of all clients whose terminals a server has open, or "".
func (p Proc) findAttached(server int, client string, nesting int) string {
	if nesting < 0 {
		return ""
	}
	terminals := p.listTerminals(server)
	var keys []string
	entries, _ := os.ReadDir(string(p)) // without them no client is known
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

func (p Proc) listTerminals(pid int) (list []string) {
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

// listAncestors returns a process, its parent, and so on. It ends below sshd, whose own
// environment may come from the session of whoever started it.
func (p Proc) listAncestors(pid int) (line []process) {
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

// describe reads the file stat. The name is in parentheses, and may contain any character.
func (p Proc) describe(pid int) process {
	stat := readFile(p.path(pid, "stat"))
	out := process{pid: pid}
	from, to := bytes.IndexByte(stat, '('), bytes.LastIndexByte(stat, ')')
	if from < 0 || to < from {
		return out
	}
	if fields := strings.Fields(string(stat[to+1:])); len(fields) > 1 {
		out.parent, _ = strconv.Atoi(fields[1]) // 0 ends the line of ancestors
	}
	out.name = string(stat[from+1 : to])
	return out
}

func (p Proc) readVariable(pid int) string {
	for v := range bytes.SplitSeq(readFile(p.path(pid, "environ")), []byte{0}) {
		if value, ok := bytes.CutPrefix(v, []byte(authVariable)); ok {
			return string(value)
		}
	}
	return ""
}

func (p Proc) path(pid int, name string) string {
	return filepath.Join(string(p), strconv.Itoa(pid), name)
}

// readKey returns the fingerprint of the first public key in a file that sshd wrote.
func readKey(file string) string {
	if !strings.HasPrefix(filepath.Base(file), "sshauth.") {
		return ""
	}
	for line := range bytes.Lines(readFile(file)) {
		if text, ok := bytes.CutPrefix(line, []byte("publickey ")); ok {
			if key, _, _, err := sshparse.ParseLine(string(text)); err == nil {
				return ssh.FingerprintSHA256(key)
			}
		}
	}
	return ""
}

// readFile returns the beginning of a regular file, or nothing.
func readFile(name string) []byte {
	f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	defer func() { _ = f.Close() }()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	text, _ := io.ReadAll(io.LimitReader(f, maxFile)) // what was read is used
	return text
}
