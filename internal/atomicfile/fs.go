package atomicfile

import (
	"io"
	"os"
)

// FS abstracts the file operations of this package. Paths are absolute. OS is the real implementation;
// tests use others to simulate a failure or a crash before each operation.
type FS interface {
	OpenFile(name string, flag int, perm os.FileMode) (File, error)
	Lstat(name string) (os.FileInfo, error)
	Mkdir(name string, perm os.FileMode) error
	Lchown(name string, uid, gid int) error
	Rename(from, to string) error
	Remove(name string) error
}

// File is an open file or directory.
type File interface {
	io.ReadWriteCloser
	io.WriterAt
	Stat() (os.FileInfo, error)
	Chown(uid, gid int) error
	Chmod(mode os.FileMode) error
	Sync() error
}

// OS implements FS with the operating system's real file system.
type OS struct{}

var _ FS = OS{}

// OpenFile implements FS.
func (OS) OpenFile(name string, flag int, perm os.FileMode) (File, error) {
	f, err := os.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err // returning f would wrap a nil *os.File in a non-nil interface
	}
	return f, nil
}

// Lstat implements FS.
func (OS) Lstat(name string) (os.FileInfo, error) { return os.Lstat(name) }

// Mkdir implements FS.
func (OS) Mkdir(name string, perm os.FileMode) error { return os.Mkdir(name, perm) }

// Lchown implements FS.
func (OS) Lchown(name string, uid, gid int) error { return os.Lchown(name, uid, gid) }

// Rename implements FS.
func (OS) Rename(from, to string) error { return os.Rename(from, to) }

// Remove implements FS.
func (OS) Remove(name string) error { return os.Remove(name) }

// Observer lets tests simulate a power failure. If set, it is called before a file is written without
// Sync, and after a file was synced. It must be set before the first write.
var Observer func(path string, synced bool)

func observe(path string, synced bool) {
	if Observer != nil {
		Observer(path, synced)
	}
}
