package units

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"rolekey/cluster"
)

// manager stands for systemd.
type manager struct {
	mu      sync.Mutex
	reloads []string
	broken  error
}

// fail makes further reloads fail, while a Reloader runs.
func (m *manager) fail(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.broken = err
}

func (m *manager) reload(_ context.Context, unit string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reloads = append(m.reloads, unit)
	return m.broken
}

func open(t *testing.T, file string, m *manager) *Reloader {
	t.Helper()
	r, err := Open(Config{File: file, Reload: m.reload})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// start runs a Reloader until the returned function is called.
func start(t *testing.T, r *Reloader) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = r.Run(ctx)
	}()
	return func() { cancel(); <-ended }
}

func need(t *testing.T, r *Reloader, units ...string) {
	t.Helper()
	if err := r.Need(units...); err != nil {
		t.Fatal(err)
	}
}

// TestReload: each unit is reloaded once, and again after a failure, also after a restart.
func TestReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file, m := filepath.Join(t.TempDir(), "units.json"), &manager{}
		r := open(t, file, m)
		need(t, r, "a.service", "a.service")
		stop := start(t, r)
		if err := r.Tried(t.Context()); err != nil || !slices.Equal(m.reloads, []string{"a.service"}) || len(r.State()) > 0 {
			t.Errorf("reloads: %q, %v, %v", m.reloads, r.State(), err)
		}
		m.reloads, m.broken = nil, errors.New("broken")
		need(t, r, "a.service")
		if err := r.Tried(t.Context()); err != nil || len(m.reloads) != 1 {
			t.Errorf("reloads: %q, %v", m.reloads, err)
		}
		if s := r.State(); len(s) != 1 || s[0].Problem != "broken" {
			t.Errorf("state: %v", s)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if n := len(m.reloads); n < 4 || n > 8 {
			t.Errorf("%d reloads in a minute", n)
		}
		stop()

		m.reloads, m.broken = nil, nil
		r = open(t, file, m)
		stop = start(t, r)
		defer stop()
		if err := r.Tried(t.Context()); err != nil || !slices.Equal(m.reloads, []string{"a.service"}) || len(r.State()) > 0 {
			t.Errorf("after a restart: %q, %v, %v", m.reloads, r.State(), err)
		}
		synctest.Wait()
		if r = open(t, file, m); len(r.State()) > 0 {
			t.Errorf("the file lists %v", r.State())
		}
	})
}

// TestForgotten: a unit that cannot be reloaded is reported as long as a grant names it. A reload
// that may work later is tried in any case.
func TestForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file, m := filepath.Join(t.TempDir(), "units.json"), &manager{broken: cluster.Errorf(cluster.CodeNotFound, "there is no unit")}
		r := open(t, file, m)
		defer start(t, r)()
		r.Only("a.service")
		need(t, r, "a.service")
		time.Sleep(time.Hour)
		if len(r.State()) != 1 {
			t.Error("forgotten although a grant names it")
		}
		r.Only()
		synctest.Wait()
		if after := open(t, file, m).State(); len(r.State())+len(after) > 0 {
			t.Errorf("still there: %v, and in the file %v", r.State(), after)
		}
		need(t, r, "a.service")
		synctest.Wait()
		if len(r.State()) != 1 {
			t.Error("nobody is told about a service that still uses lost files")
		}
		m.fail(errors.New("busy"))
		time.Sleep(time.Hour)
		if len(r.State()) != 1 {
			t.Error("forgotten although it may work later")
		}
	})
}

// TestHold: a unit is reloaded after the change, and not if there was none.
func TestHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file, m := filepath.Join(t.TempDir(), "units.json"), &manager{}
		r := open(t, file, m)
		defer start(t, r)()
		for _, changed := range []bool{false, true} {
			release, err := r.Hold("a.service")
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if len(m.reloads) > 0 {
				t.Error("reloaded before the change")
			}
			if after := open(t, file, m).State(); len(after) != 1 {
				t.Errorf("a crash here forgets it: %v", after)
			}
			release(changed)
			synctest.Wait()
			if after := open(t, file, m).State(); len(after) != 0 {
				t.Errorf("it remains in the file: %v", after)
			}
		}
		if len(m.reloads) != 1 {
			t.Errorf("reloads: %q", m.reloads)
		}
	})
}

// TestEachByItself: a unit that hangs delays no other, and is given up after some time.
func TestEachByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ends := map[string]time.Duration{}
		var mu sync.Mutex
		r, err := Open(Config{File: filepath.Join(t.TempDir(), "units.json"), Reload: func(ctx context.Context, unit string) error {
			if unit == "hangs.service" {
				<-ctx.Done()
			}
			mu.Lock()
			defer mu.Unlock()
			ends[unit] = time.Since(began)
			return context.Cause(ctx)
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer start(t, r)()
		need(t, r, "hangs.service", "quick.service")
		if err := r.Tried(t.Context()); err != nil {
			t.Fatal(err)
		}
		mu.Lock()
		defer mu.Unlock()
		if ends["quick.service"] != 0 || ends["hangs.service"] != commandTimeout {
			t.Errorf("ended after %v", ends)
		}
		if s := r.State(); len(s) != 1 || s[0].Unit != "hangs.service" {
			t.Errorf("state: %v", s)
		}
	})
}

// TestChangeDuringReload: the unit may have read its files before the change.
func TestChangeDuringReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r *Reloader
		n := 0
		r, err := Open(Config{File: filepath.Join(t.TempDir(), "units.json"), Reload: func(context.Context, string) error {
			if n++; n == 1 {
				return r.Need("a.service")
			}
			return nil
		}})
		if err != nil {
			t.Fatal(err)
		}
		stop := start(t, r)
		need(t, r, "a.service")
		if err := r.Tried(t.Context()); err != nil || len(r.State()) > 0 {
			t.Errorf("state: %v, %v", r.State(), err)
		}
		stop()
		if n != 2 {
			t.Errorf("%d reloads, want 2", n)
		}
	})
}

// TestLog: a problem that remains is logged once.
func TestLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		m := &manager{broken: ErrNoSystemd}
		r, err := Open(Config{File: filepath.Join(t.TempDir(), "units.json"), Reload: m.reload, Log: zap.New(core)})
		if err != nil {
			t.Fatal(err)
		}
		defer start(t, r)()
		need(t, r, "a.service")
		time.Sleep(24 * time.Hour)
		synctest.Wait()
		if s := r.State(); len(s) != 1 || !s[0].Manual {
			t.Errorf("state: %+v", s)
		}
		if n := len(m.reloads); logs.Len() != 1 || n < 24 || n > 500 {
			t.Errorf("%d reloads in a day, and the log says %v", n, logs.All())
		}
	})
}

// TestDamagedFile does not keep noded from starting.
func TestDamagedFile(t *testing.T) {
	for text, want := range map[string]int{
		"": 0, "{": 0, `[{"unit":"--help"}]`: 0, `[{"unit":"a.service"},{"unit":"../b"}]`: 1,
	} {
		file := filepath.Join(t.TempDir(), "units.json")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		r := open(t, file, &manager{})
		if got := r.State(); len(got) != want {
			t.Errorf("%q: %v", text, got)
		}
		need(t, r, "c.service")
		if got := open(t, file, &manager{}).State(); len(got) != want+1 {
			t.Errorf("%q, after a change: %v", text, got)
		}
	}
}

// TestFullDisk: what cannot be remembered is not announced.
func TestFullDisk(t *testing.T) {
	file := filepath.Join(t.TempDir(), "units.json")
	r := open(t, file, &manager{})
	if err := os.Mkdir(file, 0o700); err != nil { // no file can replace it
		t.Fatal(err)
	}
	if release, err := r.Hold("a.service"); err == nil || release != nil || len(r.State()) > 0 {
		t.Errorf("state: %v, %v", r.State(), err)
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	need(t, r, "a.service")
	if got := open(t, file, &manager{}).State(); len(got) != 1 {
		t.Errorf("later: %v", got)
	}
}
