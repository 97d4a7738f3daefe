package services

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// TestHistories: after any changes, crashes, failures and restarts, a grant has the files of
// the last complete change, or of the one that was interrupted.
func TestHistories(t *testing.T) {
	for seed := range uint64(12) {
		random := rand.New(rand.NewPCG(seed, 15))
		dir := filepath.Join(memory(t), "grants")
		var now map[string][]byte
		for i := range 30 {
			left, crash := random.IntN(120), random.IntN(2) == 0
			s, err := OpenStore(StoreConfig{Dir: dir})
			if err != nil {
				t.Fatal(err)
			}
			s.cfg.Step = func(string) error {
				if left--; left == 0 || left < 0 && crash {
					return errCrash
				}
				return nil
			}
			c := storeChange{now, randomFiles(random)}
			failed := c.run(s)
			s.cfg.Step = func(string) error { return nil }
			if crash && failed != nil {
				s = open(t, StoreConfig{Dir: dir})
			}
			got, err := s.Files("web")
			if err != nil || !same(got, c.to) && (failed == nil || !same(got, c.from)) && !(failed != nil && c.to == nil) {
				t.Fatalf("seed %d, change %d: %q, %v; it was %q, and the change to %q ended with %v", seed, i, got, err, c.from, c.to, failed)
			}
			if list := s.Problems("web", ""); got != nil && c.to != nil && len(list) > 0 {
				t.Fatalf("seed %d, change %d: %q", seed, i, list)
			}
			now = got
		}
	}
}

// randomFiles returns the files of a grant, or nil for its removal.
func randomFiles(random *rand.Rand) map[string][]byte {
	if random.IntN(6) == 0 {
		return nil
	}
	m := map[string][]byte{}
	for _, name := range []string{"both.pem", "ca.pem", "crl.pem", "secret"} {
		if random.IntN(4) > 0 {
			m[name] = fmt.Appendf(nil, "%d", random.IntN(3))
		}
	}
	if len(m) == 0 {
		return nil
	}
	return m
}

// TestReaders: at every moment, a service finds each file, and a certificate with its own key.
func TestReaders(t *testing.T) {
	s := open(t, StoreConfig{})
	pair := func(n int) []string {
		return []string{fmt.Sprintf("both.pem=%d %d", n, n), fmt.Sprintf("key.pem=%d", n)}
	}
	put(t, s, "web", true, pair(0)...)
	var readers sync.WaitGroup
	var stop atomic.Bool
	var reads atomic.Int64
	for range 4 {
		readers.Go(func() {
			for !stop.Load() {
				b, err := os.ReadFile(filepath.Join(s.cfg.Dir, "web/both.pem"))
				if cert, key, _ := strings.Cut(string(b), " "); err != nil || cert == "" || cert != key {
					t.Errorf("a service reads %q, %v", b, err)
					return
				}
				if _, err := os.ReadFile(filepath.Join(s.cfg.Dir, "web/key.pem")); err != nil {
					t.Errorf("a service reads no key: %v", err)
					return
				}
				reads.Add(1)
			}
		})
	}
	for n := 1; n < 100 || reads.Load() < 1000; n++ {
		if _, err := s.Put("web", "", files(pair(n)...)); err != nil || t.Failed() {
			t.Error(err)
			break
		}
	}
	stop.Store(true)
	readers.Wait()
}

// TestParallel: changes of different grants do not disturb each other, and those of one grant
// follow each other.
func TestParallel(t *testing.T) {
	s := open(t, StoreConfig{})
	var all sync.WaitGroup
	for i := range 8 {
		all.Go(func() {
			grant := fmt.Sprintf("g%d", i%4)
			for n := range 20 {
				_, putErr := s.Put(grant, "", files(fmt.Sprintf("secret=%d", n)))
				_, readErr := s.Files(grant)
				if err := errors.Join(putErr, readErr); err != nil {
					t.Error(err)
				}
				if i >= 4 && n%5 == 0 {
					if err := s.Remove(grant); err != nil && !errors.Is(err, fs.ErrNotExist) {
						t.Error(err)
					}
				}
			}
		})
	}
	all.Wait()
	for i := range 4 {
		if list := s.Problems(fmt.Sprintf("g%d", i), ""); len(list) > 0 {
			t.Errorf("g%d: %q", i, list)
		}
	}
}
