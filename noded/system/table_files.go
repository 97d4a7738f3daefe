package system

import (
	"bytes"
	"errors"
	"hash/maphash"
	"io/fs"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// ReadProcFile reads the stat, cgroup or environ file of a process. For these files the kernel fills the
// buffer if it can, so a short read means end of file. ReadProcFile needs half as many system calls as
// os.ReadFile.
func ReadProcFile(dir ProcDir, pid int, name string) (text []byte, _ error) {
	path := string(dir) + "/" + strconv.Itoa(pid) + "/" + name
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	defer func() { _ = unix.Close(fd) }()

	var buf [8 << 10]byte
	for {
		n, err := unix.Read(fd, buf[:])
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return text, &fs.PathError{Op: "read", Path: path, Err: err}
		}

		text = append(text, buf[:n]...)
		if n < len(buf) {
			return text, nil
		}
	}
}

// stat holds the values from /proc/PID/stat that are needed to decide whether a process is unrelated to
// SSH.
type stat struct {
	parent              int
	began               time.Duration
	isZombie, namesSSHD bool
	image               uint64
}

var imageSeed = maphash.MakeSeed()

// parseEntryStat parses the content of /proc/PID/stat. The field numbers are those of proc_pid_stat(5).
func parseEntryStat(text []byte) (s stat) {
	const tick = 10 * time.Millisecond
	end := bytes.LastIndexByte(text, ')') + 1 // find the last ")", since the command name may contain any character
	s.namesSSHD = bytes.Contains(text[:end], []byte("sshd"))

	var image maphash.Hash
	image.SetSeed(imageSeed)
	image.Write(text[:end])

	number := 2
	for field := range bytes.SplitSeq(bytes.TrimSpace(text[end:]), []byte(" ")) {
		number++
		switch number {
		case 3:
			s.isZombie = string(field) == "Z" || string(field) == "X"
		case 4:
			s.parent, _ = strconv.Atoi(string(field))
		case 22:
			ticks, _ := strconv.ParseInt(string(field), 10, 64)
			s.began = time.Duration(ticks) * tick
			image.Write(field)
		case 26, 27, 28, 48, 49, 50, 51: // the addresses of code, stack, arguments and environment
			image.Write(field)
		}
	}

	s.image = image.Sum64()
	return s
}
