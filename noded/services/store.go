package services

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/selinux"
)

// StoreConfig holds the settings of a Store.
type StoreConfig struct {
	Dir   string                                 // directory that contains only the grants' subdirectories
	Group func(name string) (gid int, err error) // looks up a Unix group; defaults to the system's groups
	Step  func(name string) error                // called before each change on disk, so that tests can simulate a crash
}

// Store manages the directory that holds the files of all of this node's grants.
type Store struct {
	cfg   StoreConfig
	mu    sync.Mutex
	locks map[string]*sync.Mutex // one lock per grant, keyed by the grant's name
}

// OpenStore creates cfg.Dir if needed, and cleans up updates that a crash has interrupted. Whatever it
// cannot clean up is reported later by Names and Problems. The returned Store is valid even if there is
// an error, and works once the disk problem is fixed.
func OpenStore(cfg StoreConfig) (*Store, error) {
	if cfg.Group == nil {
		cfg.Group = systemGroup
	}
	if cfg.Step == nil {
		cfg.Step = func(string) error { return nil }
	}
	s := &Store{cfg: cfg, locks: map[string]*sync.Mutex{}}
	list, err := s.Names()
	for _, name := range list {
		_ = s.locked(name, func(all tree) error { return all.recover(name) })
	}
	return s, err
}

// recover completes or reverts a change of a grant that a crash or an error interrupted.
func (t tree) recover(grant string) error {
	f, err := t.enter(grant)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.close()
	if f.live() == "" {
		return t.removeAll(grant)
	}
	return f.finishUpdate()
}

// lock acquires the named grant's lock and returns the function that releases it.
func (s *Store) lock(grant string) (unlock func()) {
	s.mu.Lock()
	l := s.locks[grant]
	if l == nil {
		l = new(sync.Mutex)
		s.locks[grant] = l
	}
	s.mu.Unlock()
	l.Lock()
	return l.Unlock
}

// open opens the top-level grants directory. It creates the directory if needed, since it may have been
// deleted since the last call.
func (s *Store) open() (tree, error) {
	at, err := os.OpenRoot(filepath.Dir(s.cfg.Dir))
	if err != nil {
		return tree{}, fmt.Errorf("open directory of grants: %w", err)
	}
	defer func() { _ = at.Close() }()

	name := filepath.Base(s.cfg.Dir)
	if info, err := at.Lstat(name); err == nil && !info.IsDir() {
		return tree{}, cluster.Errorf(cluster.CodeConflict, "%s is not a directory", s.cfg.Dir).
			WithHint("move it away; to keep grants on another disk, mount that there")
	}
	if err := (tree{at, s.cfg.Step}).ensureDir(name, os.Getegid(), 0o711); err != nil {
		return tree{}, fmt.Errorf("make directory of grants: %w", err)
	}

	root, err := at.OpenRoot(name)
	return tree{root, s.cfg.Step}, err
}

// locked calls the given function with the top-level grants directory, while holding the named grant's
// lock.
func (s *Store) locked(grant string, do func(all tree) error) error {
	if err := grants.CheckName(grant); err != nil {
		return err
	}
	defer s.lock(grant)()
	all, err := s.open()
	if err != nil {
		return err
	}
	defer all.close()
	return do(all)
}

// Put atomically replaces the files of the named grant, and makes the new files readable by the given
// Unix group. An empty group name means root's group.
//
// The boolean result is true if the new files have become visible to services, even if a later step
// failed. If it is false, services still see the previous files.
func (s *Store) Put(grant, group string, files map[string][]byte) (changed bool, err error) {
	for name := range files {
		if err := grants.CheckName(name); err != nil {
			return false, err
		}
	}

	who, err := s.findReaders(group)
	if err != nil {
		return false, err
	}

	err = s.locked(grant, func(all tree) (err error) {
		if changed, err = all.put(grant, who, files); err != nil {
			return errors.Join(err, all.recover(grant))
		}
		return nil
	})
	if err != nil {
		return changed, fmt.Errorf("write files of grant %s: %w", grant, err)
	}
	return changed, nil
}

func (t tree) put(grant string, who readers, files map[string][]byte) (changed bool, err error) {
	if t.holds(grant, who, files) {
		return false, nil
	}

	if err := t.ensureDir(grant, who.gid, folderMode); err != nil {
		return false, err
	}
	f, err := t.enter(grant)
	if err != nil {
		return false, err
	}
	defer f.close()

	fresh := f.live() == ""
	if fresh {
		selinux.LabelNew(f.root.Name()) // files created in the directory inherit its SELinux label
	}

	changed, err = f.publish(files, who)
	if err == nil && fresh {
		err = t.sync(".")
	}
	return changed, err
}

// holds reports whether the grant's directory already contains exactly the given files, with correct
// links and permissions.
func (t tree) holds(grant string, who readers, files map[string][]byte) bool {
	f, err := t.enter(grant)
	if err != nil {
		return false
	}
	defer f.close()
	return len(f.problems(who)) == 0 && f.has(files)
}

// Ready returns an error if the grant's Unix group does not exist. The ID of a deleted group may be
// reused for another group. So Ready then also restricts the grant's files to root, until a later Put
// finds the group.
//
// If the group name is empty, Ready instead makes sure that the grant's secret has mode 0600.
func (s *Store) Ready(grant, group string) error {
	if group == "" {
		return s.locked(grant, func(all tree) error { return all.restrictSecret(grant) })
	}

	_, err := s.findReaders(group)
	if cluster.CodeOf(err) != cluster.CodeNotFound {
		return err
	}

	closeErr := s.locked(grant, func(all tree) error {
		if _, err := all.Lstat(grant); err != nil {
			return nil // no directory, so there are no files to protect
		}
		return all.ensureDir(grant, os.Getegid(), folderMode)
	})
	if closeErr != nil {
		return fmt.Errorf("%w; its number may get another group, which can read the files: %w", err, closeErr)
	}

	return err
}

// Remove deletes a grant's directory and its contents. A missing directory is not an error. After an
// error it still removes whatever it can, because the files may hold keys.
func (s *Store) Remove(grant string) error {
	err := s.locked(grant, func(all tree) error {
		var errs []error
		if f, err := all.enter(grant); err == nil {
			errs = append(errs, f.removeAll(current)) // remove .current first, so that all files disappear at once
			f.close()
		}
		return errors.Join(append(errs, all.removeAll(grant), all.sync("."))...)
	})
	if err != nil {
		return fmt.Errorf("remove files of grant %s: %w", grant, err)
	}
	return nil
}

// RemoveAll deletes all grants. It continues after an error.
func (s *Store) RemoveAll() error {
	list, err := s.Names()
	errs := []error{err}
	for _, name := range list {
		errs = append(errs, s.Remove(name))
	}
	return errors.Join(errs...)
}

// Files returns the files of a grant, or nil if there are none.
func (s *Store) Files(grant string) (files map[string][]byte, err error) {
	err = s.locked(grant, func(all tree) error {
		f, err := all.enter(grant)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errNoFolder) {
			return nil
		}
		if err != nil {
			return err
		}
		defer f.close()

		if live := f.live(); live != "" {
			files, err = f.read(live)
			delete(files, sums)
		}
		return err
	})
	return files, err
}

// LocateCurrent returns the directory in which services open the files of a grant. The Store itself
// reads those files through hard links in another directory. So an inotify watch on the returned
// directory reports only reads by other programs.
func (s *Store) LocateCurrent(grant string) string { return filepath.Join(s.cfg.Dir, grant, current) }

// Names returns the sorted names of the grants that have a directory, even an incomplete one.
func (s *Store) Names() ([]string, error) {
	all, err := s.open()
	if err != nil {
		return nil, err
	}
	defer all.close()
	list, err := all.list(".")
	if err != nil {
		return nil, fmt.Errorf("list grants: %w", err)
	}
	list = slices.DeleteFunc(list, func(name string) bool { return grants.CheckName(name) != nil || !all.made(name) })
	slices.Sort(list)
	return list, nil
}

// Problems returns one message for each problem with the files of a grant. Calling Put repairs the
// files.
func (s *Store) Problems(grant, group string) (list []string) {
	who, err := s.findReaders(group)
	if err == nil {
		err = s.locked(grant, func(all tree) error {
			f, err := all.enter(grant)
			if errors.Is(err, fs.ErrNotExist) {
				list = []string{missing}
				return nil
			}
			if err != nil {
				return err
			}
			defer f.close()

			list = f.problems(who)
			return nil
		})
	}

	if hint := cluster.HintOf(err); hint != "" {
		return []string{err.Error() + "; " + hint}
	}
	if err != nil {
		return []string{err.Error()}
	}
	return list
}
