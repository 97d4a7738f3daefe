package services

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// sums is the name of the file that lists the hashes of the other files in its directory, in the format
// of sha256sum(1). It is used to detect changes made by other programs.
const sums = ".sums"

func sumsOf(files map[string][]byte) []byte {
	var b bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(files)) {
		fmt.Fprintf(&b, "%x  %s\n", sha256.Sum256(files[name]), name)
	}
	return b.Bytes()
}

const missing = "the files are missing"

// access checks that a file is owned by this process's user and has the given group and mode. It
// returns a description of the first mismatch, or "".
func access(info os.FileInfo, gid int, mode os.FileMode) string {
	st := info.Sys().(*syscall.Stat_t)
	switch {
	case int(st.Uid) != os.Geteuid():
		return fmt.Sprintf("belongs to user %d, not to %d", st.Uid, os.Geteuid())
	case int(st.Gid) != gid:
		return fmt.Sprintf("belongs to group %d, not to %d", st.Gid, gid)
	case info.Mode()&^fs.ModeType != mode:
		return fmt.Sprintf("has mode %04o, not %04o", info.Mode().Perm(), mode)
	}
	return ""
}

// findFileProblem checks the type, link count, ownership and mode of the file at path, but not its content. It
// returns a description of the first problem, or "".
func (f folder) findFileProblem(path string, who readers) string {
	info, err := f.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "is missing"
	case err != nil:
		return err.Error()
	case !info.Mode().IsRegular():
		return "is not a regular file"
	case int(info.Sys().(*syscall.Stat_t).Nlink) > f.countLinks(info, filepath.Base(path)):
		return "has a hard link elsewhere"
	}

	if info.Mode().Perm() == fileMode {
		// Accept fileMode even for a root-only secret. Release 0.3.0 writes all secrets with that mode,
		// and Store.Ready corrects it.
		return access(info, who.gid, fileMode)
	}
	return access(info, who.gid, who.chooseMode(filepath.Base(path)))
}

// countLinks looks up the given name in the subdirectories .a and .b. It returns how many of these two
// entries are hard links to the file described by info.
func (f folder) countLinks(info os.FileInfo, name string) (n int) {
	for _, g := range generations {
		if other, err := f.Lstat(filepath.Join(g, name)); err == nil && os.SameFile(info, other) {
			n++
		}
	}
	return n
}

// problems checks that the grant's directory is still as folder.publish wrote it, and returns a message
// for each difference.
func (f folder) problems(who readers) (list []string) {
	// Several checks need the status of the same file. f is a copy, so no later call sees these results.
	f.seen = map[string]os.FileInfo{}

	add := func(name, what string) {
		if name == "." {
			name = "the directory"
		}
		if what != "" {
			list = append(list, name+" "+what)
		}
	}

	live := f.live()
	if live == "" {
		return []string{missing}
	}

	for _, name := range append([]string{"."}, generations[:]...) {
		if info, err := f.Lstat(name); err != nil || !info.IsDir() {
			add(name, "is not a directory")
		} else {
			add(name, access(info, who.gid, folderMode))
		}
	}

	files, err := f.read(live)
	if err != nil {
		return append(list, err.Error())
	}
	if gone := removed(files); len(gone) > 0 {
		return append(list, gone...) // skip the other checks, which would only report consequences
	}

	names, _ := f.list(live)
	for _, name := range slices.Sorted(slices.Values(names)) {
		add(name, f.findFileProblem(filepath.Join(live, name), who))
	}

	return slices.Concat(list, changed(files), f.strays(names))
}

// changed returns a message for each file whose content does not match its hash in the ".sums" file. As
// a side effect, it deletes the ".sums" entry from the given map.
func changed(files map[string][]byte) (list []string) {
	was := files[sums]
	delete(files, sums)
	if bytes.Equal(was, sumsOf(files)) {
		return nil
	}

	for name, data := range files {
		if !bytes.Contains(was, sumsOf(map[string][]byte{name: data})) {
			list = append(list, name+" was changed by somebody else")
		}
	}
	slices.Sort(list)

	if list == nil {
		return []string{sums + " was changed by somebody else"}
	}
	return list
}

// removed returns a message for each file that is listed in the ".sums" file but missing from the given
// map.
func removed(files map[string][]byte) (list []string) {
	for line := range strings.Lines(string(files[sums])) {
		_, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "  ")
		if _, ok := files[name]; !ok {
			list = append(list, name+" is missing")
		}
	}
	return list
}

// strays returns a message for each unexpected entry in the grant's directory, and for each missing or
// outdated link. names lists the files of the active generation.
func (f folder) strays(names []string) (list []string) {
	has := func(name string) bool { return slices.Contains(names, name) }
	spare := other(f.live())

	for _, name := range names {
		a, _ := f.Lstat(filepath.Join(f.live(), name))
		if b, err := f.Lstat(filepath.Join(spare, name)); err != nil || !os.SameFile(a, b) {
			list = append(list, filepath.Join(spare, name)+" is outdated")
		}
		if !hidden(name) && !f.exposes(name) {
			list = append(list, name+" does not lead to the current file")
		}
	}

	for _, dir := range []string{".", spare} {
		found, _ := f.list(dir)
		for _, name := range found {
			if (dir == "." && reserved(name)) || (has(name) && (dir != "." || !hidden(name))) {
				continue
			}
			list = append(list, filepath.Join(dir, name)+" does not belong here")
		}
	}

	slices.Sort(list)
	return list
}
