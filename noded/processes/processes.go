// Package processes lists the processes of this machine and their TCP connections, and
// tells what those of sshd do. It reads proc(5) and asks sock_diag(7).
package processes

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Dir is where proc(5) is mounted.
type Dir string

// System shows the processes of this machine.
const System Dir = "/proc"

// File returns the path of a file about a process.
func (d Dir) File(pid int, name string) string {
	return filepath.Join(string(d), strconv.Itoa(pid), name)
}

// ID identifies a process. A later process with the same PID has another inode.
type ID struct {
	PID   int
	Inode uint64 // of its folder in proc(5)
}

// Process is a running process.
type Process struct {
	ID
	Parent int
	Began  time.Duration // when it started, counted from the start of the machine
	Title  string        // its command line, which sshd replaces

	program string // the kernel's name for it
	script  bool   // it has the name of one of sshd's programs, but an interpreter runs it
	running bool   // it exists, and is no zombie
	caught  uint64 // the signals for which it has a handler, one bit for each
}

func (p Process) catches(s syscall.Signal) bool { return p.caught&(1<<(s-1)) != 0 }

// List returns the processes that run a program, or all of them if program is "".
func (d Dir) List(program string) ([]Process, error) {
	all, err := d.IDs()
	if err != nil {
		return nil, err
	}
	var list []Process
	for _, n := range all {
		stat := d.read(n.PID, "stat") // nothing, if it has ended
		if len(stat) == 0 || (program != "" && programOf(stat) != program) {
			continue
		}
		list = append(list, d.describe(n, stat))
	}
	return list, nil
}

// Describe returns one process. If it has ended, only the ID is set.
func (d Dir) Describe(n ID) Process { return d.describe(n, d.read(n.PID, "stat")) }

func (d Dir) describe(n ID, stat []byte) Process {
	p := parseStat(stat)
	p.ID = n
	p.Title = d.Title(n.PID)
	p.script = strings.HasPrefix(p.program, "sshd") && d.isScript(p)
	return p
}

// User returns the real user ID of a process; ok is false if it has ended.
func (d Dir) User(pid int) (uid int, ok bool) {
	_, line, _ := bytes.Cut(d.read(pid, "status"), []byte("\nUid:\t"))
	first, _, _ := bytes.Cut(line, []byte("\t"))
	uid, err := strconv.Atoi(string(first))
	return uid, err == nil
}

// IDs lists all processes. It reads the folder with system calls, since package os
// does not return inodes.
func (d Dir) IDs() (list []ID, err error) {
	fd, err := unix.Open(string(d), unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("list processes: %w", err)
	}
	defer func() { err = errors.Join(err, unix.Close(fd)) }()
	buf := make([]byte, 8<<10)
	for {
		n, err := unix.ReadDirent(fd, buf)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("list processes: %w", err)
		}
		if n <= 0 {
			return list, nil
		}
		list = appendIDs(list, buf[:n])
	}
}

// appendIDs reads the entries of a folder in the kernel's format linux_dirent64.
func appendIDs(list []ID, entries []byte) []ID {
	const head = 19 // inode, offset, length and type; then the name
	for len(entries) > head {
		length := min(int(binary.NativeEndian.Uint16(entries[16:])), len(entries))
		if length <= head {
			break
		}
		name, _, _ := bytes.Cut(entries[head:length], []byte{0})
		if len(name) > 0 && name[0] <= '9' { // an error of Atoi costs two allocations
			if pid, err := strconv.Atoi(string(name)); err == nil {
				list = append(list, ID{pid, binary.NativeEndian.Uint64(entries)})
			}
		}
		entries = entries[length:]
	}
	return list
}

// Title returns the command line of a process, which sshd replaces by a title.
func (d Dir) Title(pid int) string {
	return string(bytes.TrimRight(bytes.ReplaceAll(d.read(pid, "cmdline"), []byte{0}, []byte{' '}), " "))
}

// read returns the beginning of a small file about a process, or nothing if the
// process has ended.
func (d Dir) read(pid int, name string) []byte {
	fd, err := unix.Open(d.File(pid, name), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	defer func() { _ = unix.Close(fd) }()
	var buf [4 << 10]byte
	for {
		n, err := unix.Read(fd, buf[:])
		if !errors.Is(err, unix.EINTR) {
			return bytes.Clone(buf[:max(n, 0)])
		}
	}
}

// Stat returns the parent of a process, and when the process started, counted from
// the start of the machine. Both are 0 if the process has ended.
func (d Dir) Stat(pid int) (parent int, began time.Duration) {
	p := parseStat(d.read(pid, "stat"))
	return p.Parent, p.Began
}

// parseStat reads the file stat of proc(5). It looks for the last parenthesis,
// since the name before it may contain anything.
func parseStat(stat []byte) (p Process) {
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) < 32 {
		return p
	}
	p.running = fields[0] != "Z" && fields[0] != "X"
	p.Parent, _ = strconv.Atoi(fields[1])
	ticks, _ := strconv.ParseUint(fields[19], 10, 64)
	p.caught, _ = strconv.ParseUint(fields[31], 10, 64)
	p.Began = time.Duration(ticks) * (time.Second / userHZ)
	p.program = programOf(stat)
	return p
}

// programOf returns the name of the program from the file stat of proc(5).
func programOf(stat []byte) string {
	from, to := bytes.IndexByte(stat, '('), bytes.LastIndexByte(stat, ')')
	if from < 0 || to < from {
		return ""
	}
	return string(stat[from+1 : to])
}

// IsRunning reports whether the process had not ended when it was described.
func (p Process) IsRunning() bool { return p.running }

// ProgramName returns the kernel's name for the program, which has no arguments.
func (p Process) ProgramName() string { return p.program }

// Name returns a text that no other process has.
func (p Process) Name() string {
	return fmt.Sprintf("process %d of %d", p.PID, p.Began.Milliseconds())
}

// Descendants returns the processes that pid started, those that they started, and
// so on.
func Descendants(pid int, list []Process) []Process {
	var found []Process
	for _, p := range list {
		if p.Parent == pid {
			found = append(append(found, p), Descendants(p.PID, list)...)
		}
	}
	return found
}

// userHZ is the number of clock ticks in a second in proc(5).
const userHZ = 100

// SinceBoot returns how long the machine has been running.
func SinceBoot() time.Duration {
	var boot unix.Timespec
	if unix.ClockGettime(unix.CLOCK_BOOTTIME, &boot) != nil {
		return 0
	}
	return time.Duration(boot.Nano())
}

// Sockets lists the open sockets of a process, by the names that Connection.Link
// returns.
func (d Dir) Sockets(pid int) []string {
	dir := d.File(pid, "fd")
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil
	}
	var found []string
	for _, e := range entries {
		if target, err := os.Readlink(filepath.Join(dir, e.Name())); err == nil && strings.HasPrefix(target, "socket:[") && !slices.Contains(found, target) {
			found = append(found, target)
		}
	}
	return found
}
