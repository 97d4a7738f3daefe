package system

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

// ProcDir is where proc(5) is mounted.
type ProcDir string

// Proc is the proc file system of this machine.
const Proc ProcDir = "/proc"

// File returns the path of the named file in a process's directory, such as /proc/PID/stat.
func (d ProcDir) File(pid int, name string) string {
	return filepath.Join(string(d), strconv.Itoa(pid), name)
}

// ProcessID identifies a process. The inode distinguishes it from a later process with the same PID.
type ProcessID struct {
	PID   int
	Inode uint64 // inode of the directory /proc/PID
}

// Process is a running process.
type Process struct {
	ProcessID
	Parent int
	Began  time.Duration // start time, as time since boot
	Title  string        // command line, which sshd overwrites with a status text

	program string // the kernel's name for the process (comm)
	script  bool   // true if it is named like an sshd program but is really a script
	running bool   // true if the process exists and is not a zombie
	caught  uint64 // bit mask of the signals for which the process has a handler
}

func (p Process) catches(s syscall.Signal) bool { return p.caught&(1<<(s-1)) != 0 }

// List returns the processes with the given program name (comm), or all processes if that name is "".
func (d ProcDir) List(program string) ([]Process, error) {
	all, err := d.IDs()
	if err != nil {
		return nil, err
	}

	var list []Process
	for _, n := range all {
		stat := d.read(n.PID, "stat") // empty if the process has exited
		if len(stat) == 0 || (program != "" && programOf(stat) != program) {
			continue
		}
		list = append(list, d.describe(n, stat))
	}
	return list, nil
}

// Describe reads the details of the process n. If the process has exited, only the ID is set.
func (d ProcDir) Describe(n ProcessID) Process { return d.describe(n, d.read(n.PID, "stat")) }

func (d ProcDir) describe(n ProcessID, stat []byte) Process {
	p := parseStat(stat)
	p.ProcessID = n
	p.Title = d.Title(n.PID)
	p.script = strings.HasPrefix(p.program, "sshd") && d.isScript(p)
	return p
}

// User returns the real user ID of a process; ok is false if it has ended.
func (d ProcDir) User(pid int) (uid int, ok bool) {
	_, line, _ := bytes.Cut(d.read(pid, "status"), []byte("\nUid:\t"))
	first, _, _ := bytes.Cut(line, []byte("\t"))
	uid, err := strconv.Atoi(string(first))
	return uid, err == nil
}

// IDs lists all processes. It reads the directory with raw system calls, since package os does not
// return the inodes of directory entries.
func (d ProcDir) IDs() (list []ProcessID, err error) {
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

// appendIDs parses entries, directory entries of /proc in the kernel's linux_dirent64 format, and
// appends the IDs of the processes among them to list.
func appendIDs(list []ProcessID, entries []byte) []ProcessID {
	const head = 19 // size of the fields before the name: inode, offset, length and type
	for len(entries) > head {
		length := min(int(binary.NativeEndian.Uint16(entries[16:])), len(entries))
		if length <= head {
			break
		}

		name, _, _ := bytes.Cut(entries[head:length], []byte{0})
		// Skip names that begin with a letter before calling Atoi, whose error costs two allocations.
		if len(name) > 0 && name[0] <= '9' {
			if pid, err := strconv.Atoi(string(name)); err == nil {
				list = append(list, ProcessID{pid, binary.NativeEndian.Uint64(entries)})
			}
		}

		entries = entries[length:]
	}
	return list
}

// Title returns the command line of a process, with spaces between the arguments. sshd overwrites its
// command line with a status text.
func (d ProcDir) Title(pid int) string {
	return string(bytes.TrimRight(bytes.ReplaceAll(d.read(pid, "cmdline"), []byte{0}, []byte{' '}), " "))
}

// read returns the first 4 KiB of the file /proc/PID/name. The result is empty on an error, as when the
// process has exited.
func (d ProcDir) read(pid int, name string) []byte {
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

// Stat returns the parent PID of a process and its start time since boot. Both are 0 if the process has
// exited.
func (d ProcDir) Stat(pid int) (parent int, began time.Duration) {
	p := parseStat(d.read(pid, "stat"))
	return p.Parent, p.Began
}

// parseStat parses the content of /proc/PID/stat. It splits the fields after the last parenthesis,
// since the program name before it may contain any character.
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

// programOf extracts the program name from the content of /proc/PID/stat.
func programOf(stat []byte) string {
	from, to := bytes.IndexByte(stat, '('), bytes.LastIndexByte(stat, ')')
	if from < 0 || to < from {
		return ""
	}
	return string(stat[from+1 : to])
}

// IsRunning reports whether the process was alive, and not a zombie, when p was read.
func (p Process) IsRunning() bool { return p.running }

// ProgramName returns the kernel's name for the process (comm), which does not include arguments.
func (p Process) ProgramName() string { return p.program }

// Name returns a unique identifier of the process, made of its PID and start time.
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

// userHZ is the number of clock ticks per second in the times that proc(5) reports.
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
func (d ProcDir) Sockets(pid int) []string {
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
