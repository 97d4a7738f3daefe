package services

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"rolekey/internal/atomicfile"
)

// tree performs file operations inside one directory. Paths cannot escape from that directory.
type tree struct {
	root *os.Root
	step func(name string) error // test hook, called before each operation that modifies the disk
}

var _ atomicfile.FS = tree{}

func (t tree) close() { _ = t.root.Close() }

// do runs op, an operation that modifies the disk. It first passes the operation's name to the test
// hook t.step, and skips op if the hook returns an error.
func (t tree) do(name string, op func() error) error {
	if err := t.step(name); err != nil {
		return err
	}
	return op()
}

// OpenFile implements atomicfile.FS.
func (t tree) OpenFile(name string, flag int, perm os.FileMode) (atomicfile.File, error) {
	var f *os.File
	open := func() (err error) {
		f, err = t.root.OpenFile(name, flag, perm)
		return err
	}

	var err error
	if flag&os.O_CREATE != 0 {
		err = t.do("create "+name, open)
	} else {
		err = open()
	}
	if err != nil {
		return nil, err
	}

	return file{f, name, t}, nil
}

// Lstat implements atomicfile.FS.
func (t tree) Lstat(name string) (os.FileInfo, error) { return t.root.Lstat(name) }

// Mkdir implements atomicfile.FS.
func (t tree) Mkdir(name string, perm os.FileMode) error {
	return t.do("make directory "+name, func() error { return t.root.Mkdir(name, perm) })
}

// Lchown implements atomicfile.FS.
func (t tree) Lchown(name string, uid, gid int) error {
	return t.do("chown "+name, func() error { return t.root.Lchown(name, uid, gid) })
}

// Rename implements atomicfile.FS.
func (t tree) Rename(from, to string) error {
	return t.do("rename "+from+" to "+to, func() error { return t.root.Rename(from, to) })
}

// Remove implements atomicfile.FS.
func (t tree) Remove(name string) error {
	return t.do("remove "+name, func() error { return t.root.Remove(name) })
}

// file is an open file in a tree. Its modifications go through tree.do, so that tests can make them
// fail.
type file struct {
	*os.File
	path string // relative to the tree's root
	tree tree
}

func (f file) Write(b []byte) (n int, err error) {
	err = f.tree.do("write "+f.path, func() error {
		n, err = f.File.Write(b)
		return err
	})
	return n, err
}

func (f file) Chown(uid, gid int) error {
	return f.tree.do("chown "+f.path, func() error { return f.File.Chown(uid, gid) })
}

func (f file) Chmod(mode os.FileMode) error {
	return f.tree.do("chmod "+f.path, func() error { return f.File.Chmod(mode) })
}

func (f file) Sync() error { return f.tree.do("sync "+f.path, f.File.Sync) }

// list returns the names of the entries in dir, or nil if dir does not exist.
func (t tree) list(dir string) ([]string, error) {
	d, err := t.root.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = d.Close() }()
	return d.Readdirnames(-1)
}

// removeAll removes an entry with everything in it. It continues after an error.
func (t tree) removeAll(name string) error {
	info, err := t.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	var errs []error
	if info.IsDir() {
		names, err := t.list(name)
		errs = append(errs, err)
		for _, n := range names {
			errs = append(errs, t.removeAll(filepath.Join(name, n)))
		}
	}
	return errors.Join(append(errs, t.Remove(name))...)
}

// symlink is like os.Symlink, but replaces any existing entry at the link's path.
func (t tree) symlink(to, name string) error {
	return t.replace(name, func(temp string) error {
		return t.do("link "+name, func() error { return t.root.Symlink(to, temp) })
	})
}

// hardlink is like os.Link, but replaces any existing entry at the new link's path.
func (t tree) hardlink(from, name string) error {
	return t.replace(name, func(temp string) error {
		return t.do("link "+name, func() error { return t.root.Link(from, temp) })
	})
}

// replace replaces the named directory entry. The given function creates the new entry under a
// temporary name, and the entry is then renamed into place.
func (t tree) replace(name string, create func(temp string) error) error {
	temp := atomicfile.TempName(name)
	if err := t.removeAll(temp); err != nil {
		return err
	}
	if err := create(temp); err != nil {
		return err
	}

	if info, err := t.Lstat(name); err == nil && info.IsDir() {
		if err := t.removeAll(name); err != nil {
			return err
		}
	}
	return t.Rename(temp, name)
}

// ensureDir makes sure that name is a directory owned by this process's user, with the given group and mode.
// It creates, corrects or replaces the entry as needed.
func (t tree) ensureDir(name string, gid int, mode os.FileMode) error {
	info, err := t.Lstat(name)
	if err == nil && !info.IsDir() {
		if err := t.Remove(name); err != nil {
			return err
		}
		err = fs.ErrNotExist
	}

	if errors.Is(err, fs.ErrNotExist) {
		if err := t.Mkdir(name, 0o700); err != nil {
			return err
		}
		info, err = t.Lstat(name)
	}
	if err != nil || access(info, gid, mode) == "" {
		return err
	}

	d, err := t.OpenFile(name, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = d.Close() }()

	if err := d.Chown(os.Geteuid(), gid); err != nil {
		return err
	}
	return d.Chmod(mode) // last, because chown may clear mode bits
}

// sync flushes the named file or directory to disk.
func (t tree) sync(name string) error {
	f, err := t.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
