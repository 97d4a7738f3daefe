package sshkeys

import (
	"errors"
	"fmt"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// reportHardLinks adds a message to r if the old file had other hard links, because they keep the old
// content after the file has been replaced.
func (f File) reportHardLinks(r *Report, old state) {
	if old.info == nil {
		return
	}
	if s, ok := old.info.Sys().(*syscall.Stat_t); ok && s.Nlink > 1 {
		r.Repaired = append(r.Repaired, fmt.Sprintf("%s: was one of %d hard links to a file; the others keep the old content", f.Path, s.Nlink))
	}
}

// explain appends advice for the administrator to a write error with a known cause, such as a full
// disk.
func (f File) explain(err error) error {
	if why := f.findWriteObstacle(err); why != "" {
		return fmt.Errorf("%w: %s", err, why)
	}
	return err
}

func (f File) findWriteObstacle(err error) string {
	dir := filepath.Dir(f.Path)
	switch {
	case errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT):
		return "the disk is full, or a quota is used up: make room in " + dir
	case errors.Is(err, unix.EROFS):
		return "the file system of " + dir + " is mounted read-only: mount it writable; if only noded sees it so, noded check prints the remedy"
	case errors.Is(err, unix.EPERM), errors.Is(err, unix.EACCES):
		for _, path := range []string{f.Path, dir} {
			if flag := BlockingAttribute(path); flag != "" {
				return fmt.Sprintf("%s has the attribute %s: remove it with chattr -%s '%s'", path, attributeNames[flag], flag, path)
			}
		}
		return "the system does not let noded change " + dir + "; if SELinux or AppArmor is in use, see its journal"
	}
	return ""
}

var attributeNames = map[string]string{"i": "immutable", "a": "append only"}
