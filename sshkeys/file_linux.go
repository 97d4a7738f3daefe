package sshkeys

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// writers detects other processes that have a file open for writing, with a read
// lease (fcntl(2), F_SETLEASE): the kernel grants none while there is a writer.
// Many editors and configuration managers write in place. If the file were replaced
// meanwhile, they would go on writing the old one, which has no name any more.
// Where leases do not work, such as on NFS, it detects nothing.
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

// begin returns ErrWriting if there is a writer.
func (w *writers) begin() error {
	if w.path == "" {
		return nil
	}
	h, err := os.OpenFile(w.path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil // the look at the content that follows says so better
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

// check returns ErrWriting if a process has tried to open the file for writing
// since begin.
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

// end releases the lease.
func (w *writers) end() {
	if w.h != nil {
		_ = w.h.Close()
	}
}

// ExplainLinks says by which link or mount the content of the file has a second name, or
// returns "". Replacing such a file would change more than this account's keys, or nothing.
func (f File) ExplainLinks() string {
	if f.checkFolders() != nil {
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

// BlockingAttribute returns the letter of the chattr(1) attribute that keeps root from
// changing a file or folder, or "" if it has none.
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
