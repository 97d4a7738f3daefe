package rolekeys

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/report/audit"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// failingMasterd gives a fixed answer to the order to destroy its keys.
type failingMasterd struct {
	Masterd
	removed  []string
	problems []string
	err      error
}

func (m failingMasterd) DestroyKeys(context.Context) (rpc.KeyDestroyReply, error) {
	return rpc.KeyDestroyReply{Removed: m.removed, Problems: m.problems}, m.err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestG5FailedDestructionIsRepeated: each failure is audited, and stays pending until a retry succeeds.
func TestG5FailedDestructionIsRepeated(t *testing.T) {
	for name, c := range map[string]struct {
		masterd       failingMasterd
		hasKey, stuck bool
	}{
		"masterd fails":         {masterd: failingMasterd{err: fs.ErrClosed}},
		"masterd fails halfway": {masterd: failingMasterd{problems: []string{"a file"}, err: fs.ErrClosed}},
		"masterd keeps a file":  {masterd: failingMasterd{problems: []string{"a file"}}, hasKey: true},
		"unreadable SSH folder": {masterd: failingMasterd{removed: []string{"a file"}}, stuck: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			if c.hasKey {
				w.ensure(t)
			}
			if c.stuck {
				w.breakFolder(t)
			}

			var audited error
			var told bool
			c.masterd.Masterd = &w.masterd
			w.cfg.Masterd = c.masterd
			w.cfg.Audit = func(_ context.Context, _ audit.Act, _ []string, err error) { audited = err }
			w.cfg.Tell = func(context.Context, *candmap.View) error { told = true; return fs.ErrClosed }

			w.Lose()
			go func() { _ = w.Run(t.Context()) }()
			synctest.Wait()
			must(t, w.lockKeys(t.Context()))
			if got := w.ListPending(); len(got) != 1 || audited == nil || !told {
				t.Errorf("%s: got pending %v, audited %v, masterd told %t; want all three", name, got, audited, told)
			}
			if want := c.masterd.err; want != nil && !errors.Is(audited, want) {
				t.Errorf("%s: got %v in the audit log, want %v", name, audited, want)
			}

			w.cfg.Masterd = &w.masterd
			must(t, os.RemoveAll(w.dir))
			w.unlockKeys()

			<-time.After(cleanupRetry)
			synctest.Wait()
			if got := w.ListPending(); len(got) > 0 || w.masterd.destroyed != 1 {
				t.Errorf("%s: got pending %v after %d retries, want nothing after one", name, got, w.masterd.destroyed)
			}
		})
	}
}

func TestG5DestructionIsAudited(t *testing.T) {
	for name, c := range map[string]struct {
		masterd failingMasterd
		want    []bool // for each line, whether it reports a failure
	}{
		"no keys":       {},
		"removed":       {failingMasterd{removed: []string{"a file"}}, []bool{false}},
		"only problems": {failingMasterd{problems: []string{"a file"}}, []bool{true}},
		"only an error": {failingMasterd{err: fs.ErrClosed}, []bool{true}},
	} {
		var got []bool
		w := newWorld(t, 1)
		w.cfg.Masterd = c.masterd
		w.cfg.Audit = func(_ context.Context, _ audit.Act, _ []string, err error) { got = append(got, err != nil) }

		_, _ = w.destroy(t.Context())
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got lines with the failures %v, want %v", name, got, c.want)
		}
	}
}

func TestG5WhichKeysAreStrays(t *testing.T) {
	for name, c := range map[string]struct {
		view                   *candmap.View
		storage                cluster.SSHKeyStorage // empty: no key
		old, lost, certificate bool
		statErr                error
		want                   bool
	}{
		"no map":              {view: &candmap.View{}, certificate: true},
		"candidate again":     {view: viewOf(1, 2), lost: true},
		"no keys":             {view: viewOf(1), old: true},
		"certificate":         {view: viewOf(1), certificate: true, want: true},
		"new key in memory":   {view: viewOf(1), storage: cluster.StorageAgent},
		"old key in memory":   {view: viewOf(1), storage: cluster.StorageAgent, old: true, want: true},
		"file of unknown age": {view: viewOf(1), storage: cluster.StorageFile, old: true, statErr: fs.ErrPermission},
		"file is gone":        {view: viewOf(1), storage: cluster.StorageFile, old: true, statErr: fs.ErrNotExist},
	} {
		w := newWorld(t, 1)
		w.view = c.view
		w.lost.Store(c.lost)
		w.cfg.FileTime = func(string) (time.Time, error) { return time.Time{}, c.statErr }
		if c.old {
			w.advanceClock()
		}
		if c.certificate {
			must(t, os.WriteFile(w.cfg.Certificate, nil, 0o600))
		}
		if c.storage != "" {
			order := rpc.SSHKeyOrder{SSHKeySpec: cluster.DefaultSSHKey, Storage: c.storage}
			draft, err := w.cfg.SSH.Prepare(t.Context(), &order, ct.NodeID(2))
			must(t, err)
			_, _, err = w.cfg.SSH.Order(order, sshkeys.SealContext{Node: ct.NodeID(2)}, nil, draft)
			must(t, err)
		}

		if got := w.hasStrays(); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestG5VanishedFileSparesNoStray(t *testing.T) {
	w := newWorld(t, 1)
	private := w.ensure(t)
	w.cfg.FileTime = func(path string) (time.Time, error) {
		if path != private {
			return time.Time{}, fs.ErrNotExist
		}
		return time.Time{}, nil
	}

	if !w.hasStrays() {
		t.Error("got no strays, want the old private key to count")
	}
}

// advanceClock makes all keys older than strayAge.
func (w *world) advanceClock() { w.cfg.Now = func() time.Time { return time.Now().Add(2 * strayAge) } }

func TestG5OnlyFreshMapRetiresUnlistedKey(t *testing.T) {
	for _, fresh := range []bool{false, true} {
		w := newWorld(t, 1, 2)
		path := w.ensure(t)
		w.fresh = fresh
		w.advanceClock()
		var audited, changed bool
		w.cfg.Audit = func(context.Context, audit.Act, []string, error) { audited = true }
		w.cfg.Changed = func() { changed = true }

		if !w.cleanUp(t.Context()) {
			t.Errorf("fresh %t: got a failed sweep, want success", fresh)
		}
		if got := []bool{atomicfile.Missing(path), audited, changed}; slices.Contains(got, !fresh) {
			t.Errorf("destroyed, audited, announced: got %v, want all %t", got, fresh)
		}
	}
}

func TestG5CandidateReportsFailedSweep(t *testing.T) {
	for _, retires := range []bool{false, true} {
		w := newWorld(t, 1, 2)
		w.ensure(t)
		w.advanceClock()

		// Changed is called between retire and completeFiles, so only one of them fails.
		w.cfg.Changed = func() { w.breakFolder(t) }
		if !retires {
			w.breakFolder(t)
			w.cfg.Changed = func() { must(t, errors.Join(os.Remove(w.dir), os.Mkdir(w.dir, 0o700))) }
		}

		if w.cleanUp(t.Context()) {
			t.Errorf("retires %t: got success, want a failed sweep", retires)
		}
	}
}

func TestG5CandidateHasLostNothing(t *testing.T) {
	w := newWorld(t, 1, 2)
	w.Lose()
	if w.hasLost(w.view) || !w.hasLost(viewOf(1)) {
		t.Errorf("got %t with the role and %t without, want false and true", w.hasLost(w.view), w.hasLost(viewOf(1)))
	}

	w.cleanUp(t.Context())
	if w.lost.Load() {
		t.Error("got a loss after a candidate's sweep, want it forgotten")
	}
}

// breakFolder replaces the folder of the SSH keys by a file.
func (w *world) breakFolder(t *testing.T) {
	t.Helper()
	must(t, errors.Join(os.RemoveAll(w.dir), os.WriteFile(w.dir, nil, 0o600)))
}
