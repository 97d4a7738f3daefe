package services

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"rolekey/internal/atomicfile"
)

const (
	current     = ".current" // symlink to the directory with the active set of files
	folderMode  = 0o750
	fileMode    = 0o640
	privateMode = 0o600 // mode of a secret without a group; ssh ignores keys that others can read
)

// generations are the two subdirectories that each hold a complete set of a grant's files. The .current
// symlink alternates between them.
var generations = [2]string{".a", ".b"}

// folder is the directory that holds the files of one grant.
type folder struct {
	tree

	// seen holds the successful results of Lstat during one inspection, by path. It is nil otherwise.
	seen map[string]os.FileInfo
}

// Lstat is like tree.Lstat, but looks up each existing path only once during an inspection.
func (f folder) Lstat(path string) (os.FileInfo, error) {
	if info, ok := f.seen[path]; ok {
		return info, nil
	}
	info, err := f.tree.Lstat(path)
	if err == nil && f.seen != nil {
		f.seen[path] = info
	}
	return info, err
}

var errNoFolder = errors.New("is not a directory")

// enter opens the directory of the named grant. It fails if that entry is a symlink.
func (t tree) enter(grant string) (folder, error) {
	info, err := t.Lstat(grant)
	if err != nil {
		return folder{}, err
	}
	if !info.IsDir() {
		return folder{}, fmt.Errorf("%s %w", grant, errNoFolder)
	}
	root, err := t.root.OpenRoot(grant)
	return folder{tree: tree{root, t.step}}, err
}

// made reports whether the grant's directory appears to have been created by this package: it is empty,
// or it contains one of the package's own entries.
func (t tree) made(grant string) bool {
	f, err := t.enter(grant)
	if err != nil {
		return false
	}
	defer f.close()
	names, err := f.list(".")
	return err == nil && (len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return reserved(name) || f.exposes(name) }))
}

// live returns the name of the active generation, which is the directory that .current points to. It
// returns "" if there is none.
func (f folder) live() string {
	to, err := f.root.Readlink(current)
	if err != nil || !slices.Contains(generations[:], to) {
		return ""
	}
	if info, err := f.Lstat(to); err != nil || !info.IsDir() {
		return ""
	}
	return to
}

// other returns ".b" for the generation ".a", and ".a" otherwise.
func other(generation string) string {
	if generation == generations[0] {
		return generations[1]
	}
	return generations[0]
}

// read returns the contents of the regular files in a generation directory, keyed by file name.
func (f folder) read(generation string) (map[string][]byte, error) {
	names, err := f.list(generation)
	files := map[string][]byte{}
	for _, name := range names {
		path := filepath.Join(generation, name)
		info, lookErr := f.Lstat(path)
		if lookErr != nil || !info.Mode().IsRegular() {
			continue // Store.Problems reports such entries
		}

		if link, err := f.Lstat(filepath.Join(other(generation), name)); err == nil && os.SameFile(info, link) {
			// An inotify watch on the active directory detects when a service reads its files. Read
			// through the hard link in the other directory, to avoid triggering that watch. See
			// LocateCurrent.
			path = filepath.Join(other(generation), name)
		}
		b, readErr := f.root.ReadFile(path)
		files[name] = b
		err = errors.Join(err, readErr)
	}

	return files, err
}

// publish atomically replaces the grant's files with the given ones. The boolean result is true if the
// new files have become visible to services, even if a later step returned an error.
func (f folder) publish(files map[string][]byte, who readers) (done bool, err error) {
	files = maps.Clone(files)
	files[sums] = sumsOf(files)
	next := other(f.live())

	for _, g := range generations {
		if err := f.ensureDir(g, who.gid, folderMode); err != nil {
			return false, err
		}
	}
	if err := f.fill(next, files, who); err != nil {
		return false, err
	}

	if err := f.expose(next); err != nil {
		return false, err
	}
	if err := f.symlink(next, current); err != nil {
		return false, err
	}

	return true, errors.Join(f.sync("."), f.finishUpdate())
}

// fill makes a generation directory contain exactly the given files, and syncs the changes to disk.
func (f folder) fill(generation string, files map[string][]byte, who readers) error {
	var written []string
	for _, name := range slices.Sorted(maps.Keys(files)) {
		path := filepath.Join(generation, name)
		if f.intact(path, files[name], who) {
			continue
		}

		if info, err := f.Lstat(path); err == nil && info.IsDir() {
			if err := f.removeAll(path); err != nil {
				return err
			}
		}

		if err := atomicfile.Write(path, files[name], atomicfile.Options{Mode: who.chooseMode(name), UID: -1, GID: who.gid, FS: f.tree}); err != nil {
			return err
		}
		written = append(written, path)
	}

	if err := f.keep(generation, func(name string) bool { _, ok := files[name]; return ok }); err != nil {
		return err
	}

	for _, path := range append(written, generation) {
		if err := f.sync(path); err != nil {
			return err
		}
	}

	return nil
}

// intact reports whether the file at path already has the content data and the right ownership and
// mode, so that it need not be rewritten.
func (f folder) intact(path string, data []byte, who readers) bool {
	if f.findFileProblem(path, who) != "" {
		return false
	}
	b, err := f.root.ReadFile(path)
	return err == nil && bytes.Equal(b, data)
}

// keep removes every entry of dir for which the given function returns false.
func (f folder) keep(dir string, stays func(name string) bool) error {
	names, err := f.list(dir)
	errs := []error{err}
	for _, name := range names {
		if !stays(name) {
			errs = append(errs, f.removeAll(filepath.Join(dir, name)))
		}
	}
	return errors.Join(errs...)
}

// expose creates a symlink NAME -> .current/NAME for each non-hidden file in the given subdirectory (.a
// or .b). Services open the files through these links.
func (f folder) expose(generation string) error {
	names, err := f.list(generation)
	if err != nil {
		return err
	}

	for _, name := range names {
		if hidden(name) || f.exposes(name) {
			continue
		}
		if err := f.symlink(filepath.Join(current, name), name); err != nil {
			return err
		}
	}
	return nil
}

func (f folder) exposes(name string) bool {
	to, err := f.root.Readlink(name)
	return err == nil && to == filepath.Join(current, name)
}

// has reports whether the grant's active files have exactly the given names and contents.
func (f folder) has(files map[string][]byte) bool {
	now, err := f.read(f.live())
	delete(now, sums)
	return err == nil && maps.EqualFunc(now, files, bytes.Equal)
}

// reserved reports whether name is one of this package's internal entries: .current, .a or .b.
func reserved(name string) bool { return name == current || slices.Contains(generations[:], name) }

func hidden(name string) bool { return strings.HasPrefix(name, ".") }

// finishUpdate cleans up the grant's directory after an update or a crash. The inactive subdirectory (.a or
// .b) may still hold old keys, so its files are replaced with hard links to the active files. finishUpdate
// also restores the symlinks for services, and removes all other entries.
func (f folder) finishUpdate() error {
	live := f.live()
	names, err := f.list(live)
	if err != nil {
		return err
	}

	spare := other(live)
	var errs []error
	for _, name := range names {
		errs = append(errs, f.mirror(filepath.Join(live, name), filepath.Join(spare, name)))
	}

	has := func(name string) bool { return slices.Contains(names, name) }
	return errors.Join(append(
		errs, f.keep(spare, has), f.expose(live),
		f.keep(".", func(name string) bool { return reserved(name) || (!hidden(name) && has(name)) }),
	)...)
}

// mirror makes the second path a hard link to the first, unless both already refer to the same file.
// That check is required, because the link is created under a temporary name and then renamed. A rename
// between two links to the same file does nothing, and would leave the temporary link behind.
func (f folder) mirror(from, to string) error {
	a, err := f.Lstat(from)
	if err != nil {
		return err
	}
	if b, err := f.Lstat(to); err == nil && os.SameFile(a, b) {
		return nil
	}
	return f.hardlink(from, to)
}
