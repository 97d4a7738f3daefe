package vcluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// smallDisk is a file system in memory that can be filled or made read-only. It is mounted nowhere,
// so it ends with this process.
type smallDisk struct {
	fd       int // dir leads to what it holds
	dir      string
	filled   bool
	writable int // holds the same files while fd is read-only; otherwise 0
}

// smallDiskSize leaves room for two copies of a node's files, which a crash needs.
const smallDiskSize = "64m"

// newSmallDisk needs root.
func newSmallDisk() (*smallDisk, error) {
	fs, err := unix.Fsopen("tmpfs", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("make disk: %w", err)
	}
	defer unix.Close(fs)
	if err := errors.Join(unix.FsconfigSetString(fs, "size", smallDiskSize), unix.FsconfigCreate(fs)); err != nil {
		return nil, fmt.Errorf("make disk: %w", err)
	}
	fd, err := unix.Fsmount(fs, unix.FSMOUNT_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("make disk: %w", err)
	}
	return &smallDisk{fd: fd, dir: fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), fd)}, nil
}

func (d *smallDisk) file() string { return filepath.Join(d.dir, "fill") }

// fill takes all room that is left.
func (d *smallDisk) fill() error { return d.unprotected(d.takeRoom) }

func (d *smallDisk) takeRoom() error {
	f, err := os.Create(d.file())
	if err != nil {
		return err
	}
	defer f.Close()
	d.filled = true
	var st unix.Statfs_t
	for size := int64(0); ; {
		if err := unix.Fstatfs(d.fd, &st); err != nil || st.Bavail == 0 {
			return err
		}
		more := int64(st.Bavail) * st.Bsize
		if err := unix.Fallocate(int(f.Fd()), 0, size, more); err == nil {
			size += more
		} else if !errors.Is(err, unix.ENOSPC) { // a daemon may have taken some of it
			return err
		}
	}
}

// free gives the room back.
func (d *smallDisk) free() error {
	d.filled = false
	return d.unprotected(func() error { return os.Remove(d.file()) })
}

// protect makes the disk read-only for all files that are opened from then on. Linux before 6.15
// cannot.
func (d *smallDisk) protect() error {
	locked, err := unix.OpenTree(d.fd, "", unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_EMPTY_PATH)
	if err != nil {
		return fmt.Errorf("protect disk: %w", err)
	}
	defer unix.Close(locked)
	if err := unix.MountSetattr(locked, "", unix.AT_EMPTY_PATH, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY}); err != nil {
		return fmt.Errorf("protect disk: %w", err)
	}
	if d.writable, err = unix.FcntlInt(uintptr(d.fd), unix.F_DUPFD_CLOEXEC, 0); err != nil {
		return fmt.Errorf("protect disk: %w", err)
	}
	return unix.Dup3(locked, d.fd, unix.O_CLOEXEC)
}

// release makes it writable again.
func (d *smallDisk) release() error {
	w := d.writable
	d.writable = 0
	return errors.Join(unix.Dup3(w, d.fd, unix.O_CLOEXEC), unix.Close(w))
}

// unprotected does something on a disk that may be read-only.
func (d *smallDisk) unprotected(do func() error) error {
	if d.writable == 0 {
		return do()
	}
	return errors.Join(d.release(), do(), d.protect())
}

// prepared does something that the disk must allow, even if it is full or read-only.
func (d *smallDisk) prepared(do func() error) error {
	if d == nil {
		return do()
	}
	return d.unprotected(func() error {
		if !d.filled {
			return do()
		}
		return errors.Join(d.free(), do(), d.fill())
	})
}

func (d *smallDisk) close() {
	if d.writable != 0 {
		unix.Close(d.writable)
	}
	unix.Close(d.fd)
}
