// Package atomicfile replaces files atomically. A reader sees either the whole old
// content or the whole new content. With Sync set, that also holds after a power failure.
//
// Write puts the new content into a temporary file beside the target, and then renames it
// (rename(2) is atomic within one folder). The temporary name is fixed. So an interrupted
// write leaves at most one file, the next write of the same target removes it, and
// RemoveTemp can find it. With Sync set, the content is on disk before the file is
// renamed, and the new name is on disk before Write returns.
//
// All operations use an [FS], so that tests can make each of them fail.
//
// Different targets may be written concurrently. Concurrent writes of one target are not
// allowed, unless each writer has a temporary name of its own.
package atomicfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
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
	Mode os.FileMode // permission bits, exact: the umask does not apply; 0 means 0600
	UID  int         // owner, -1 leaves it to the kernel
	GID  int         // group, -1 leaves it to the kernel
	Sync bool        // fsync the file and its folder

	// Check, if set, is called just before the rename. If it returns an error, the old
	// file stays, and Write returns the error.
	Check func() error
	// FS executes the operations; nil means OS.
	FS FS
	// Temp, if set, replaces the usual temporary name. It must be in the folder of the target.
	Temp string
}

func (o Options) fs() FS {
	if o.FS == nil {
		return OS{}
	}
	return o.FS
}

// Durable returns the options for state: synced, owned by the writer.
func Durable(mode os.FileMode) Options { return Options{Mode: mode, UID: -1, GID: -1, Sync: true} }

// Derived returns the options for files that are rebuilt at every start: atomic, but not
// synced. A power failure can leave such a file empty, even if it replaced a synced one. So it
// must hold nothing of the administrator's, and its readers must accept an empty file.
func Derived(mode os.FileMode) Options { return Options{Mode: mode, UID: -1, GID: -1} }

// Write replaces the content of path. After an error the old file is unchanged. The
// exception is an error from the last sync of the folder: then the new content is in
// place, but may be lost in a power failure.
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
		return errors.Join(reason(err), discard(opts.fs(), temp))
	}
	if !opts.Sync {
		return nil
	}
	observe(path, true)
	return SyncDirOn(opts.fs(), filepath.Dir(path))
}

// reason removes the name of the temporary file from an error, because Write names the
// target.
func reason(err error) error {
	if at := (*fs.PathError)(nil); errors.As(err, &at) {
		return at.Err
	}
	return err
}

// fill creates temp, which must not exist, with its final owner and mode.
func fill(temp string, data []byte, opts Options) (err error) {
	// O_EXCL already refuses a symbolic link; O_NOFOLLOW makes that explicit. The file is
	// private until content and owner are complete.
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
	// This comes after chown, which may clear mode bits.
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

// SyncFile syncs the content of a file that was written without Sync. Its name needs SyncDir.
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

// SyncDirOn is SyncDir on any FS.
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

// MakeDir creates a private folder unless it exists, and syncs its name. Missing parents get the
// mode 0755, because other users have folders in the state directory.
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
	return errors.Join(os.Chmod(dir, mode), SyncDir(parent)) // the umask must not apply
}

// Missing reports whether path does not exist, not even as a broken link.
func Missing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// Remove deletes path and syncs the folder. It is no error if the file or the folder does
// not exist.
func Remove(path string) error {
	err := os.Remove(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove file: %w", err)
	}
	// The folder is synced even if the file was missing, because an earlier removal may
	// have been interrupted before its sync.
	if err := SyncDir(filepath.Dir(path)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove file %s: %w", path, err)
	}
	return nil
}

// RemoveTemp deletes the temporary files of interrupted writes in dir, but not in its
// subfolders. Call it at start, before the first Write. It is no error if dir does not
// exist.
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

// ReadSized reads at most limit bytes. If there are as many as expected, it allocates only once.
func ReadSized(r io.Reader, expected, limit int64) ([]byte, error) {
	buf := bytes.NewBuffer(make([]byte, 0, min(expected, limit)+bytes.MinRead))
	_, err := buf.ReadFrom(io.LimitReader(r, limit))
	return buf.Bytes(), err
}
