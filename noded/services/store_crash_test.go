package services

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

var errCrash = errors.New("crash")

// storeChange is one step of a grant's life; nil files remove it.
type storeChange struct{ from, to map[string][]byte }

func (c storeChange) run(s *Store) error {
	if c.to == nil {
		return s.Remove("web")
	}
	_, err := s.Put("web", "", c.to)
	return err
}

// storeChanges are all kinds of changes: a new grant, a renewal, other names, and a removal.
var storeChanges = []storeChange{
	{nil, files("both.pem=1 1", "cert.pem=1", "crl.pem=1")},
	{files("both.pem=1 1", "cert.pem=1", "crl.pem=1"), files("both.pem=2 2", "cert.pem=2", "crl.pem=1")},
	{files("both.pem=1 1", "old=1"), files("both.pem=1 1", "new=2")},
	{files("both.pem=1 1", "cert.pem=1"), nil},
}

// seen returns what a service sees that reads the whole folder, and nil if there is nothing.
func seen(dir string) (map[string][]byte, error) {
	entries, err := os.ReadDir(filepath.Join(dir, "web", current))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	m := map[string][]byte{}
	for _, e := range entries {
		if hidden(e.Name()) {
			continue
		}
		b, readErr := os.ReadFile(filepath.Join(dir, "web", e.Name()))
		m[e.Name()], err = b, errors.Join(err, readErr)
	}
	return m, err
}

func same(a, b map[string][]byte) bool {
	return (a == nil) == (b == nil) && maps.EqualFunc(a, b, slices.Equal)
}

// each calls check once for every disk operation of every change, with a Store whose step n
// fails with why, and for ever if it is a crash.
func each(t *testing.T, why error, check func(t *testing.T, c storeChange, s *Store, failed error)) {
	for i, c := range storeChanges {
		for n := 1; ; n++ {
			s := open(t, StoreConfig{})
			if c.from != nil {
				if _, err := s.Put("web", "", c.from); err != nil {
					t.Fatal(err)
				}
			}
			calls, at := 0, ""
			s.cfg.Step = func(step string) error {
				calls++
				if now, err := seen(s.cfg.Dir); at == "" && (err != nil || !same(now, c.from) && !same(now, c.to)) {
					t.Errorf("change %d, before %q: a service sees %q, %v", i, step, now, err)
				}
				if calls == n || calls > n && why == errCrash {
					at = cmp.Or(at, step)
					return why
				}
				return nil
			}
			err := c.run(s)
			if calls < n {
				if err != nil || n < 4 {
					t.Fatalf("change %d takes %d steps: %v", i, calls, err)
				}
				break
			}
			if now, seeErr := seen(s.cfg.Dir); why == errCrash && (seeErr != nil || !same(now, c.from) && !same(now, c.to)) {
				t.Errorf("change %d, after the crash before %q: a service sees %q, %v", i, at, now, seeErr)
			}
			t.Run(fmt.Sprintf("%d/%s", i, strings.ReplaceAll(at, "/", "_")), func(t *testing.T) { check(t, c, s, err) })
		}
	}
}

// TestCrash: after a crash before any disk operation, a service finds the old files or the new
// ones, and Open leaves nothing else.
func TestCrash(t *testing.T) {
	each(t, errCrash, func(t *testing.T, c storeChange, s *Store, failed error) {
		if !errors.Is(failed, errCrash) {
			t.Errorf("error: %v", failed)
		}
		s = open(t, StoreConfig{Dir: s.cfg.Dir})
		checkWhole(t, s, c)
		if err := c.run(s); err != nil {
			t.Errorf("again: %v", err)
		}
		if now, err := s.Files("web"); err != nil || !same(now, c.to) {
			t.Errorf("again: %q, %v", now, err)
		}
	})
}

// TestStoreOnFullDisk: after an error of any disk operation, the files are whole without a restart.
func TestStoreOnFullDisk(t *testing.T) {
	each(t, syscall.ENOSPC, func(t *testing.T, c storeChange, s *Store, failed error) {
		if !errors.Is(failed, syscall.ENOSPC) {
			t.Errorf("error: %v", failed)
		}
		if c.to == nil { // what could not be removed goes at the next attempt
			if err := s.Remove("web"); err != nil {
				t.Error(err)
			}
		}
		checkWhole(t, s, c)
	})
}

// checkWhole checks that the grant is as before the change or as after it, with nothing beside
// it.
func checkWhole(t *testing.T, s *Store, c storeChange) {
	t.Helper()
	now, err := seen(s.cfg.Dir)
	if err != nil || !same(now, c.from) && !same(now, c.to) {
		t.Errorf("a service sees %q, %v", now, err)
	}
	if now != nil {
		if list := s.Problems("web", ""); len(list) > 0 {
			t.Errorf("problems: %q", list)
		}
		return
	}
	if left, err := os.ReadDir(s.cfg.Dir); len(left) > 0 || err != nil {
		t.Errorf("left: %v, %v", left, err)
	}
}

// TestInterruptedRemoval: what is left may be only a link. Open removes it, too.
func TestInterruptedRemoval(t *testing.T) {
	s := open(t, StoreConfig{})
	put(t, s, "web", true, "cert.pem=1", "key.pem=1")
	shell(t, filepath.Join(s.cfg.Dir, "web"), "", "rm -r .current .a .b cert.pem")
	checkWhole(t, open(t, s.cfg), storeChange{})
}

// TestOnDiskFirst: after a power loss .current leads to whole files. So all that is new must be
// on disk before the rename, and the rename before Put returns.
func TestOnDiskFirst(t *testing.T) {
	for _, c := range storeChanges[:3] {
		s := open(t, StoreConfig{})
		if c.from != nil {
			put(t, s, "web", true, "both.pem=0")
		}
		pending, turned := map[string]bool{}, false
		s.cfg.Step = func(step string) error {
			verb, path, _ := strings.Cut(step, " ")
			from, to, _ := strings.Cut(path, " to ")
			switch {
			case verb == "sync":
				delete(pending, path)
			case verb == "rename" && to == current:
				if turned = true; len(pending) > 0 {
					t.Errorf("not on disk before the change: %v", pending)
				}
				pending = map[string]bool{".": true}
			case verb == "rename" && !turned && strings.HasPrefix(from, "."):
				if dir := filepath.Dir(to); dir != "." {
					pending[to], pending[dir] = true, true
				}
			}
			return nil
		}
		if err := c.run(s); err != nil || !turned || len(pending) > 0 {
			t.Errorf("%v; not on disk after the change: %v", err, pending)
		}
	}
}
