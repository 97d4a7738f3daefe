package sshkeys

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// writers detects whether another process has a file open for writing. Many editors and configuration
// managers write in place. If Rolekey replaced the file meanwhile, their writes would go to the
// unlinked old file and be lost.
//
// The detection takes a read lease (F_SETLEASE in fcntl(2)), which the kernel refuses while there is a
// writer. Where leases do not work, such as on NFS, nothing is detected.
type writers struct {
	path string
	h    *os.File
}

func (f File) watchWriters(old state) *writers {
	if old.info == nil {
		return &writers{}
	}
	return &writers{path: f.Path}
}

// begin takes a read lease on the file. It returns ErrWriting if another process has the file open for
// writing.
func (w *writers) begin() error {
	if w.path == "" {
		return nil
	}

	h, err := os.OpenFile(w.path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil // the caller rereads the file next, which gives a better error
	}

	_, err = unix.FcntlInt(h.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
	if err == nil {
		w.h = h
		return nil
	}

	_ = h.Close()
	if errors.Is(err, unix.EAGAIN) {
		return ErrWriting
	}
	return nil
}

// check returns ErrWriting if a process has tried to open the file for writing since w.begin was
// called.
func (w *writers) check() error {
	if w.h == nil {
		return nil
	}
	kind, err := unix.FcntlInt(w.h.Fd(), unix.F_GETLEASE, 0)
	if err == nil && kind != unix.F_RDLCK {
		return ErrWriting
	}
	return nil
}

// end releases the file lease that begin took, if any.
func (w *writers) end() {
	if w.h != nil {
		_ = w.h.Close()
	}
}

// ExplainLinks describes the symbolic link, hard link or mount through which the file is shared with
// another path, or returns "" if there is none. Replacing a shared file would either affect more than
// this account's keys or have no effect.
func (f File) ExplainLinks() string {
	if f.checkParentDirs() != nil {
		return "its directory " + filepath.Dir(f.Path) + " is reached by a symbolic link"
	}

	var st unix.Statx_t
	switch err := unix.Statx(unix.AT_FDCWD, f.Path, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_TYPE|unix.STATX_NLINK, &st); {
	case errors.Is(err, unix.ENOENT):
	case err != nil:
		return "its links cannot be counted: " + err.Error()
	case st.Mode&syscall.S_IFMT == syscall.S_IFLNK:
		return "it is a symbolic link"
	case st.Nlink > 1:
		return fmt.Sprintf("it is one of %d hard links to a file", st.Nlink)
	case st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0:
		return "it is mounted from another place"
	}
	return ""
}

// BlockingAttribute returns the chattr(1) attribute that keeps even root from changing path: "i" for
// immutable, "a" for append-only, or "" if neither is set.
func BlockingAttribute(path string) string {
	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, 0, &st); err != nil {
		return ""
	}
	switch {
	case st.Attributes&unix.STATX_ATTR_IMMUTABLE != 0:
		return "i"
	case st.Attributes&unix.STATX_ATTR_APPEND != 0:
		return "a"
	}
	return ""
}
