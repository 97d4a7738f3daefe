package host

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"rolekey/internal/atomicfile"
	"rolekey/internal/bounded"
	"rolekey/internal/selinux"
	"rolekey/sshkeys"
)

// readOptional reads the file at path. If the file does not exist, it returns nil and no error.
func readOptional(path string) ([]byte, error) {
	data, err := atomicfile.ReadPlain(path, sshkeys.MaxFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if errors.As(err, new(*bounded.TooLargeError)) {
		return nil, fmt.Errorf("%s has more than %d MiB", path, sshkeys.MaxFile>>20)
	}
	return data, err
}

func hasContent(path string, want []byte) bool {
	have, err := atomicfile.ReadPlain(path, int64(len(want)))
	return err == nil && bytes.Equal(have, want)
}

func isInPlace(path string, want []byte, mode os.FileMode) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode() == mode && hasContent(path, want)
}

// checkFunc validates the temporary file temp before it replaces the target file. An error cancels the
// replacement.
type checkFunc func(temp string) error

// writeOwnFile atomically writes a file that belongs to Rolekey, unless it already has the given
// content and mode. check may be nil.
func writeOwnFile(path string, data []byte, mode os.FileMode, check checkFunc) error {
	if isInPlace(path, data, mode) {
		return nil
	}
	return replaceFile(path, data, atomicfile.Durable(mode), check)
}

// writeOthersFile atomically writes a file that belongs to Ganeti or the administrator. An existing
// file keeps its owner and permissions. A new file gets the given mode, and the same owner as the
// directory.
func writeOthersFile(path string, data []byte, mode os.FileMode, check checkFunc) error {
	if hasContent(path, data) {
		return nil
	}

	info, err := os.Lstat(path)
	if err == nil && info.Mode().IsRegular() {
		mode = info.Mode().Perm()
	} else {
		info, err = os.Stat(filepath.Dir(path))
	}

	opts := atomicfile.Durable(mode)
	if err == nil && os.Geteuid() == 0 {
		owner := info.Sys().(*syscall.Stat_t)
		opts.UID, opts.GID = int(owner.Uid), int(owner.Gid)
	}
	return replaceFile(path, data, opts, check)
}

func replaceFile(path string, data []byte, opts atomicfile.Options, check checkFunc) error {
	if err := makeDir(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	opts.Check = func() error {
		selinux.LabelReplacement(atomicfile.TempName(path), path)
		if check == nil {
			return nil
		}
		return check(atomicfile.TempName(path))
	}
	return atomicfile.Write(path, data, opts)
}

// makeDir creates the directory dir with exactly the given mode, regardless of the umask. Missing
// parents are created with mode 0755.
func makeDir(dir string, mode os.FileMode) error {
	if atomicfile.Exists(dir) {
		return nil
	}
	if err := makeDir(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	if err := os.Mkdir(dir, mode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	selinux.LabelNew(dir)
	return errors.Join(os.Chmod(dir, mode), atomicfile.SyncDir(filepath.Dir(dir)))
}

func joinLines(lines []string) []byte {
	if len(lines) == 0 {
		return nil
	}
	return []byte(strings.Join(lines, "\n") + "\n")
}
