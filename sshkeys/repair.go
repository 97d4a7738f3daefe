package sshkeys

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// repair fixes owners and modes that sshd's StrictModes would reject. sshd requires each path to be
// owned by root or the account, and to be writable only by its owner.
//
// repair changes only the file and its parent directories below the account's home. It changes nothing
// inside a directory of another account. Problems with the home directory or with directories elsewhere
// are only reported in r. If one repair fails, the failure is reported in r and the remaining repairs
// are still attempted.
func (f File) repair(r *Report, old *state) {
	dirs, below := f.listParentDirs()
	isForeign := slices.ContainsFunc(f.listUnrepairableDirs(), f.belongsToOther)
	if below && !isForeign {
		for _, dir := range dirs {
			f.repairOne(r, dir, 0o700, unix.O_DIRECTORY)
		}
	}

	for _, dir := range f.listUnrepairableDirs() {
		f.inspect(r, dir)
	}

	if old.info == nil || isForeign {
		return
	}
	f.repairOne(r, f.Path, 0o600, unix.O_NONBLOCK)

	// Refresh old.info, because the replacement file copies its owner and mode from there.
	if info, err := f.chooseFS().Lstat(f.Path); err == nil {
		old.info = info
	}
}

// belongsToOther reports whether a path belongs to neither root nor the account.
func (f File) belongsToOther(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	uid, _ := owner(info)
	return uid != 0 && uid != f.Account.UID
}

// listUnrepairableDirs returns the directories that sshd's StrictModes checks but that Rolekey must
// not modify. For a file under the account's home, that is the home directory. For any other file, it
// is every parent directory up to "/".
func (f File) listUnrepairableDirs() []string {
	if _, below := f.listParentDirs(); below {
		return []string{f.Account.Home}
	}
	var list []string
	for dir := filepath.Dir(f.Path); ; dir = filepath.Dir(dir) {
		list = append(list, dir)
		if dir == filepath.Dir(dir) {
			return list
		}
	}
}

// Fit checks that the file is a usable place for authorized keys. It returns an error if sshd would
// refuse the file even after Apply has repaired the owners and modes that it may change.
func (f File) Fit() error {
	if _, err := f.read(); err != nil {
		return err
	}

	if _, below := f.listParentDirs(); !below {
		if _, err := os.Stat(filepath.Dir(f.Path)); err != nil {
			return fmt.Errorf("check directory: %w", err)
		}
	}

	var r Report
	for _, dir := range f.listUnrepairableDirs() {
		f.inspect(&r, dir)
	}
	if len(r.Unsafe) > 0 {
		return fmt.Errorf("check %s: %w: %s", f.Path, ErrUnsafe, r.Unsafe[0])
	}
	return nil
}

// Holds reports whether the file contains lines that b's cluster manages. It also returns true if the
// file exists but cannot be read. It follows symbolic links.
func (f File) Holds(b Block) bool {
	text, err := os.ReadFile(f.Path)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ENOTDIR) && !errors.Is(err, unix.EISDIR)
	}
	b.lines = nil
	_, r, err := Splice(text, b)
	return err != nil || r.Changed
}

// checkStrictModes returns the reason why sshd's StrictModes would reject the owner or mode in info, or
// "" if they are acceptable.
func (f File) checkStrictModes(info fs.FileInfo) string {
	uid, _ := owner(info)
	switch {
	case f.Lax:
	case uid != 0 && uid != f.Account.UID:
		return fmt.Sprintf("owned by uid %d", uid)
	case info.Mode().Perm()&0o022 != 0:
		return fmt.Sprintf("mode %04o", info.Mode().Perm())
	}
	return ""
}

func (f File) inspect(r *Report, path string) {
	info, err := os.Stat(path)
	if err != nil {
		return // if the path is missing, the later write gives a better error
	}
	if c := f.checkStrictModes(info); c != "" {
		r.Unsafe = append(r.Unsafe, path+": "+c)
	}
}

func (f File) repairOne(r *Report, path string, mode os.FileMode, flag int) {
	h, err := f.chooseFS().OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|flag, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}

	var info fs.FileInfo
	if err == nil {
		defer func() { _ = h.Close() }()
		info, err = h.Stat()
	}
	if err != nil {
		r.Unsafe = append(r.Unsafe, fmt.Sprintf("%s: %v", path, err))
		return
	}

	c := f.checkStrictModes(info)
	if c == "" {
		return
	}

	if uid, _ := owner(info); uid != 0 && uid != f.Account.UID {
		err = h.Chown(f.Account.UID, f.Account.GID)
	} else if uid != f.Account.UID {
		// The path is owned by root. Clear only the write bits for group and others, so that the
		// account can still read it.
		mode = info.Mode().Perm() &^ 0o022
	}
	if err = errors.Join(err, h.Chmod(mode)); err != nil {
		r.Unsafe = append(r.Unsafe, fmt.Sprintf("%s: %s: %v", path, c, err))
		return
	}

	r.Repaired = append(r.Repaired, path+": was "+c)
}

func owner(info fs.FileInfo) (uid, gid int) {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(s.Uid), int(s.Gid)
	}
	return -1, -1
}
