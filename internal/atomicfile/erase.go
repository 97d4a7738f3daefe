package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Erase removes the named entries of dir in the given order, then removes all temporary files of
// interrupted writes, and syncs dir. Subdirectories are removed with their content. Erase follows no
// symbolic link, even if somebody changes the directory at the same time.
//
// It continues after a failure, and returns the removed paths and one error for each entry that it
// could not remove. A missing directory is treated as empty.
func Erase(dir string, names ...string) (removed []string, remains []error) {
	d, err := openDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, []error{fmt.Errorf("remove files: open directory %s: %w", dir, err)}
	}
	defer func() { _ = d.Close() }()

	left, err := leftovers(d)
	if err != nil {
		remains = append(remains, fmt.Errorf("remove files: list directory %s: %w", dir, err))
	}

	for _, name := range slices.Concat(names, left) {
		path := filepath.Join(dir, name)
		switch err := unlink(d, name); {
		case err == nil:
			removed = append(removed, path)
		case !wasMissing(path, err):
			remains = append(remains, fmt.Errorf("remove %s: %w", path, explain(err)))
		}
	}

	// Sync the directory even if nothing was removed, because an earlier call may have been interrupted
	// before its sync.
	if err := d.Sync(); err != nil {
		remains = append(remains, fmt.Errorf("remove files: sync directory %s: %w", dir, err))
	}
	return removed, remains
}

// Leftovers lists the temporary files of interrupted writes in dir. It returns nil if dir does not
// exist.
func Leftovers(dir string) ([]string, error) {
	d, err := openDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("look for leftovers in %s: %w", dir, err)
	}
	defer func() { _ = d.Close() }()

	names, err := leftovers(d)
	if err != nil {
		return nil, fmt.Errorf("look for leftovers in %s: %w", dir, err)
	}

	for i, name := range names {
		names[i] = filepath.Join(dir, name)
	}
	return names, nil
}

func leftovers(d *os.File) ([]string, error) {
	names, err := d.Readdirnames(-1)
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool { return !isTemp(name) }), err
}

func openDir(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
}

// unlink removes the entry name from the open directory d. A subdirectory is removed recursively.
func unlink(d *os.File, name string) error {
	if name == "" || name == "." || name == ".." || strings.Contains(name, "/") {
		return fmt.Errorf("%q is not a file name", name)
	}

	at := int(d.Fd())
	err := unix.Unlinkat(at, name, 0)
	if !errors.Is(err, unix.EISDIR) {
		return err
	}

	fd, err := unix.Openat(at, name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	if err := removeContents(os.NewFile(uintptr(fd), name)); err != nil {
		return err
	}
	return unix.Unlinkat(at, name, unix.AT_REMOVEDIR)
}

// removeContents removes everything in the directory d, and closes d.
func removeContents(d *os.File) error {
	defer func() { _ = d.Close() }()
	names, err := d.Readdirnames(-1)
	errs := []error{err}
	for _, name := range names {
		if err := unlink(d, name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

// explain adds a hint about the immutable attribute to err if even root was denied permission to remove
// a file.
func explain(err error) error {
	if errors.Is(err, unix.EPERM) && os.Geteuid() == 0 {
		return fmt.Errorf("%w (if lsattr shows it or its directory as immutable: chattr -i)", err)
	}
	return err
}

// wasMissing reports whether the removal of path has failed with err only because there is no such file.
// A read-only mount refuses the removal before it looks for the file.
func wasMissing(path string, err error) bool {
	return errors.Is(err, fs.ErrNotExist) || (errors.Is(err, unix.EROFS) && Missing(path))
}
