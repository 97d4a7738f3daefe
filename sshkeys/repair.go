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

// repair changes what StrictModes refuses: a file or folder that belongs to neither
// root nor the account, or that others may write. It changes only the file and the
// folders below home, and only reports home and folders elsewhere. It also reports
// what it could not repair, and goes on. It changes nothing in another account's folder.
func (f File) repair(r *Report, old *state) {
	dirs, below := f.listFolders()
	isForeign := slices.ContainsFunc(f.listUnrepairableFolders(), f.belongsToOther)
	if below && !isForeign {
		for _, dir := range dirs {
			f.repairOne(r, dir, 0o700, unix.O_DIRECTORY)
		}
	}
	for _, dir := range f.listUnrepairableFolders() {
		f.inspect(r, dir)
	}
	if old.info == nil || isForeign {
		return
	}
	f.repairOne(r, f.Path, 0o600, unix.O_NONBLOCK)
	// The next write uses this owner and mode.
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

// listUnrepairableFolders returns the folders that StrictModes checks and that repair must not
// change: home, or all folders up to the root for a file elsewhere.
func (f File) listUnrepairableFolders() []string {
	if _, below := f.listFolders(); below {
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

// Fit returns an error if sshd would refuse the file even after the repairs of
// Apply.
func (f File) Fit() error {
	if _, err := f.read(); err != nil {
		return err
	}
	if _, below := f.listFolders(); !below {
		if _, err := os.Stat(filepath.Dir(f.Path)); err != nil {
			return fmt.Errorf("check directory: %w", err)
		}
	}
	var r Report
	for _, dir := range f.listUnrepairableFolders() {
		f.inspect(&r, dir)
	}
	if len(r.Unsafe) > 0 {
		return fmt.Errorf("check %s: %w: %s", f.Path, ErrUnsafe, r.Unsafe[0])
	}
	return nil
}

// Holds reports whether the file has lines of the cluster, or cannot be read. It
// follows symbolic links.
func (f File) Holds(b Block) bool {
	text, err := os.ReadFile(f.Path)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ENOTDIR) && !errors.Is(err, unix.EISDIR)
	}
	b.lines = nil
	_, r, err := Splice(text, b)
	return err != nil || r.Changed
}

// checkStrictModes returns why StrictModes refuses info, or "".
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
		return // missing: the write that follows says so better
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
	} else if uid != f.Account.UID { // the account must still read what is root's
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
