// Package atomicfile replaces files atomically. A reader sees either the whole old content or the whole
// new content. With Sync set, that also holds after a power failure.
//
// Write puts the new content into a temporary file beside the target, and then renames it (rename(2) is
// atomic within one directory). Each target has a fixed temporary name. An interrupted write therefore
// leaves at most one file, which the next write of the same target removes, and which RemoveTemp can
// find. With Sync set, the content is on disk before the file is renamed, and the new name is on disk
// before Write returns.
//
// Write performs its file operations through an [FS], so that tests can make each of them fail.
//
// Different targets may be written concurrently. Concurrent writes of one target are not allowed,
// unless each writer has a temporary name of its own.
package atomicfile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

const (
	tempPrefix = "."
	tempSuffix = ".rolekey-tmp"
)

// Options describes the new file, and whether it must survive a power failure. Start from
// Durable or Derived, because the zero Options set the owner to uid 0.
type Options struct {
	Mode os.FileMode // exact permission bits, unaffected by the umask; 0 means 0600
	UID  int         // owner of the file; -1 keeps the kernel's default
	GID  int         // group of the file; -1 keeps the kernel's default
	Sync bool        // fsync the file and its directory

	// Check, if set, is called just before the rename. If it returns an error, the old
	// file stays, and Write returns the error.
	Check func() error
	// FS executes the operations; nil means OS.
	FS FS
	// Temp, if set, is the path of the temporary file, in place of the default from TempName. It must
	// be in the same directory as the target.
	Temp string
}

func (o Options) fs() FS {
	if o.FS == nil {
		return OS{}
	}
	return o.FS
}

// Durable returns the options for files that must survive a power failure. The file is synced to disk,
// and owned by the user who writes it.
func Durable(mode os.FileMode) Options { return Options{Mode: mode, UID: -1, GID: -1, Sync: true} }

// Derived returns the options for files that are rebuilt at every start. The write is atomic but not
// synced, so a power failure can leave the file empty, even if it replaced a synced file. Such a file
// must not contain anything that the administrator wrote, and its readers must accept an empty file.
func Derived(mode os.FileMode) Options { return Options{Mode: mode, UID: -1, GID: -1} }

// Write atomically replaces the content of path with data. After an error the old file is unchanged,
// unless only the final sync of the directory failed. In that case the new content is in place, but may
// be lost in a power failure.
func Write(path string, data []byte, opts Options) error {
	if err := write(path, data, opts); err != nil {
		return fmt.Errorf("write file %s: %w", path, err)
	}
	return nil
}

func write(path string, data []byte, opts Options) error {
	if !opts.Sync {
		observe(path, false)
	}

	temp := cmp.Or(opts.Temp, TempName(path))
	if err := discard(opts.fs(), temp); err != nil {
		return fmt.Errorf("remove leftover: %w", err)
	}

	err := fill(temp, data, opts)
	if err == nil && opts.Check != nil {
		err = opts.Check()
	}
	if err == nil {
		err = opts.fs().Rename(temp, path)
	}
	if err != nil {
		return errors.Join(stripPath(err), discard(opts.fs(), temp))
	}

	if !opts.Sync {
		return nil
	}
	observe(path, true)
	return SyncDirOn(opts.fs(), filepath.Dir(path))
}

// stripPath strips the temporary file's path from err, because Write adds the target's path to the error
// instead.
func stripPath(err error) error {
	if at := (*fs.PathError)(nil); errors.As(err, &at) {
		return at.Err
	}
	return err
}

// fill creates the file temp, which must not exist yet, writes data to it, and sets its final owner and
// mode.
func fill(temp string, data []byte, opts Options) (err error) {
	// O_EXCL already refuses a symbolic link; O_NOFOLLOW makes that explicit. Mode 0600 keeps the file
	// private until its content and owner are set.
	f, err := opts.fs().OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL|syscall.O_NOFOLLOW, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()

	if _, err := f.Write(data); err != nil {
		return err
	}

	if opts.UID != -1 || opts.GID != -1 {
		if err := f.Chown(opts.UID, opts.GID); err != nil {
			return err
		}
	}
	// Set the mode after the owner, because chown may clear mode bits.
	if err := f.Chmod(opts.mode()); err != nil {
		return err
	}

	if !opts.Sync {
		return nil
	}
	return f.Sync()
}

func (o Options) mode() os.FileMode {
	if o.Mode == 0 {
		return 0o600
	}
	return o.Mode.Perm()
}

// discard removes a temporary file if it exists.
func discard(on FS, temp string) error {
	if err := on.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// TempName returns the name of the temporary file of path.
func TempName(path string) string {
	return filepath.Join(filepath.Dir(path), tempPrefix+filepath.Base(path)+tempSuffix)
}

// SyncFile syncs the content of a file that was written without Sync. To make its directory entry
// durable too, call SyncDir.
func SyncFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	observe(path, true)
	return nil
}

// SyncDir syncs the entries of dir to disk.
func SyncDir(dir string) error { return SyncDirOn(OS{}, dir) }

// SyncDirOn is like SyncDir, but uses the given FS.
func SyncDirOn(on FS, dir string) error {
	d, err := on.OpenFile(dir, os.O_RDONLY, 0)
	if err != nil {
		return fmt.Errorf("sync directory: %w", err)
	}
	if err := errors.Join(d.Sync(), d.Close()); err != nil {
		return fmt.Errorf("sync directory %s: %w", dir, err)
	}
	return nil
}

// MakeDir creates dir with mode 0700 unless it exists, and syncs the new directory entry. Missing
// parents get mode 0755, because other users also have subdirectories in the state directory.
func MakeDir(dir string) error { return makeDir(dir, 0o700) }

func makeDir(dir string, mode os.FileMode) error {
	parent := filepath.Dir(dir)
	if parent != dir && Missing(parent) {
		if err := makeDir(parent, 0o755); err != nil {
			return err
		}
	}

	err := os.Mkdir(dir, mode)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(os.Chmod(dir, mode), SyncDir(parent)) // Chmod undoes the effect of the umask
}

// Missing reports whether path does not exist, not even as a broken link.
func Missing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// Remove deletes path and syncs its directory. It is not an error if the file or the directory does not
// exist.
func Remove(path string) error {
	err := os.Remove(path)
	if err != nil && !wasMissing(path, err) {
		return fmt.Errorf("remove file: %w", err)
	}
	// Sync the directory even if the file was missing, because an earlier removal may have been
	// interrupted before its sync.
	if err := SyncDir(filepath.Dir(path)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove file %s: %w", path, err)
	}
	return nil
}

// RemoveTemp deletes the temporary files of interrupted writes in dir, but not in its subdirectories.
// Call it at startup, before the first Write. It is not an error if dir does not exist.
func RemoveTemp(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove leftovers: %w", err)
	}

	var errs []error
	for _, e := range entries {
		if !e.IsDir() && isTemp(e.Name()) {
			errs = append(errs, discard(OS{}, filepath.Join(dir, e.Name())))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("remove leftovers in %s: %w", dir, err)
	}
	return nil
}

func isTemp(name string) bool {
	return len(name) > len(tempPrefix)+len(tempSuffix) &&
		strings.HasPrefix(name, tempPrefix) && strings.HasSuffix(name, tempSuffix)
}
