package check

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"rolekey/internal/paths"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/textform"
)

// guarded describes a file or directory of this node whose mode and owner are checked, to protect it
// from other users.
type guarded struct {
	path    string
	maxMode fs.FileMode // the most permissive mode allowed
	owners  []int       // user IDs that may own the file; a repair sets the first

	// keepOwner is true if a repair must not change the file's owner, because another user owns the
	// directory and could have put any file there.
	keepOwner bool
}

func guardedFiles(at paths.Layout) []guarded {
	own := os.Geteuid()
	list := []guarded{{at.NodeDir(), 0o755, []int{own}, false}, {at.SSHDir(), 0o700, []int{own}, false}}
	for _, name := range []string{"server.key", "server.key.next", "node.key", "node.key.next", "gossip.key"} {
		list = append(list, guarded{filepath.Join(at.NodeDir(), name), 0o600, []int{own}, false})
	}
	for _, name := range []string{"id", "id.next", "id.other"} {
		list = append(list, guarded{filepath.Join(at.SSHDir(), name), 0o600, []int{own}, false})
	}

	masterd := userOf(at.MasterdDir(), own)
	for _, path := range []string{at.CandidateKey(), at.SigningKey(), at.Keyring(), at.RaftDB()} {
		list = append(list, guarded{path, 0o600, []int{masterd, own}, true})
	}
	return list
}

// listFaults returns the file's faults: it is a symbolic link, its mode is too permissive, or it has the
// wrong owner. A missing file has no faults.
func (g guarded) listFaults() fault.List {
	info, err := os.Lstat(g.path)
	if err != nil {
		return nil
	}

	var out fault.List
	if info.Mode()&fs.ModeSymlink != 0 {
		out = append(out, fault.Fault{Code: fault.SymbolicLink, Text: g.path + textform.NodeSymbolicLink})
	} else if info.Mode().Perm()&^g.maxMode != 0 {
		out = append(out, fault.Fault{Code: fault.WrongMode, Text: fmt.Sprintf("%s has mode %04o, want at most %04o", g.path, info.Mode().Perm(), g.maxMode)})
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok && !slices.Contains(g.owners, int(st.Uid)) {
		out = append(out, fault.Fault{Code: fault.WrongMode, Text: fmt.Sprintf("%s belongs to user %d", g.path, st.Uid)})
	}
	return out
}

// WrongModes returns a message for each of this node's key files and directories that has too
// permissive a mode or the wrong owner, or is a symbolic link.
func WrongModes(at paths.Layout) []string { return ListModeFaults(at).ListTexts() }

// ListModeFaults is like WrongModes, but returns a fault code with each message.
func ListModeFaults(at paths.Layout) fault.List {
	var out fault.List
	for _, g := range guardedFiles(at) {
		out = append(out, g.listFaults()...)
	}
	return out
}

// MendModes repairs what WrongModes finds. It calls note for each fault, with an error
// if the repair failed.
func MendModes(at paths.Layout, note func(fault string, err error)) {
	for _, g := range guardedFiles(at) {
		for _, what := range g.listFaults() {
			err := g.repairMode()
			if left := g.listFaults(); err == nil && len(left) > 0 {
				err = left[0]
			}
			note(what.Text, err)
		}
	}
}

// repairMode removes the excess permissions, and gives the file back to its owner. It follows
// no symbolic link, and refuses a file with more than one hard link.
func (g guarded) repairMode() (err error) {
	f, err := os.OpenFile(g.path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()

	info, err := f.Stat()
	if err != nil {
		return err
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok || (!info.IsDir() && (st.Nlink > 1 || !info.Mode().IsRegular())) {
		return fmt.Errorf("%s is not a regular file with a single link", g.path)
	}

	if !g.keepOwner && !slices.Contains(g.owners, int(st.Uid)) {
		err = f.Chown(g.owners[0], -1)
	}
	return errors.Join(err, f.Chmod(info.Mode().Perm()&g.maxMode))
}

// userOf returns the user ID of the owner of dir. If dir cannot be examined, it returns the
// parameter otherwise.
func userOf(dir string, otherwise int) int {
	if info, err := os.Lstat(dir); err == nil {
		if st, ok := info.Sys().(*syscall.Stat_t); ok {
			return int(st.Uid)
		}
	}
	return otherwise
}
