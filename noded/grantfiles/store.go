package grantfiles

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

// Config is what a Store needs.
type Config struct {
	Dir   string                                 // holds a folder for each grant, and nothing else
	Group func(name string) (gid int, err error) // nil: the groups of this machine
	Step  func(name string) error                // is called before each change of the disk; tests let a crash happen here
}

// Store is the folder with all grants of this node.
type Store struct {
	cfg   Config
	mu    sync.Mutex
	locks map[string]*sync.Mutex // by grant
}

// Open makes the folder, and cleans up after a crash. If it cannot clean up, Names and
// Problems tell what is left. The Store is complete even after an error, and works as soon as
// the disk does.
func Open(cfg Config) (*Store, error) {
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
	return f.settle()
}

// lock waits until nobody else works on the grant.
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

// open opens the folder of all grants. It may have been deleted since the last time.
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
	if err := (tree{at, s.cfg.Step}).own(name, os.Getegid(), 0o711); err != nil {
		return tree{}, fmt.Errorf("make directory of grants: %w", err)
	}
	root, err := at.OpenRoot(name)
	return tree{root, s.cfg.Step}, err
}

// locked calls do with the folder of all grants, while nobody else works on this grant.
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

// Put makes these the files of a grant, which the group may read; root's if it is "".
// changed is true if services find something else than before, even if an error follows.
// After any other error they find what they found before.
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
	if err := t.own(grant, who.gid, folderMode); err != nil {
		return false, err
	}
	f, err := t.enter(grant)
	if err != nil {
		return false, err
	}
	defer f.close()
	fresh := f.live() == ""
	if fresh {
		selinux.LabelNew(f.root.Name()) // the files inherit it
	}
	changed, err = f.publish(files, who)
	if err == nil && fresh {
		err = t.sync(".")
	}
	return changed, err
}

// holds reports whether a grant has exactly these files, and no problem.
func (t tree) holds(grant string, who readers, files map[string][]byte) bool {
	f, err := t.enter(grant)
	if err != nil {
		return false
	}
	defer f.close()
	return len(f.problems(who)) == 0 && f.has(files)
}

// Ready reports whether the group of a grant exists. If it does not, its number may soon be that of
// another group. So only root can read the files of the grant until Put finds the group.
// Without a group, it corrects the mode of a secret.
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
			return nil // there are no files
		}
		return all.own(grant, os.Getegid(), folderMode)
	})
	if closeErr != nil {
		return fmt.Errorf("%w; its number may get another group, which can read the files: %w", err, closeErr)
	}
	return err
}

// Remove deletes a grant's folder with all that is in it. It is no error if there is none.
// After an error it still removes whatever it can, because the files may hold keys.
func (s *Store) Remove(grant string) error {
	err := s.locked(grant, func(all tree) error {
		var errs []error
		if f, err := all.enter(grant); err == nil {
			errs = append(errs, f.removeAll(current)) // services lose all files at one moment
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

// LocateCurrent returns the folder in which services open the files of a grant. The Store reads them
// by their links in the other generation, so that a watch of this folder sees only others.
func (s *Store) LocateCurrent(grant string) string { return filepath.Join(s.cfg.Dir, grant, current) }

// Names lists the grants that have a folder, even if it is incomplete.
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

// Problems says what is wrong with the files of a grant, one line each. Put repairs it.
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
