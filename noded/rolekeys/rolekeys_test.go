package rolekeys

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/report/audit"
	"rolekey/noded/identity"
	"rolekey/noded/rootkey"
	"rolekey/rpc"
)

// masterd is a masterd without keys.
type masterd struct{ destroyed int }

func (*masterd) CreateKeys(context.Context, rpc.LocalKeysRequest) (rpc.CandidateKeys, error) {
	return rpc.CandidateKeys{}, nil
}

func (m *masterd) DestroyKeys(context.Context) (rpc.KeyDestroyReply, error) {
	m.destroyed++
	return rpc.KeyDestroyReply{}, nil
}
func (*masterd) Present() ([]string, error) { return nil, nil }

// world is node 2, whose map the test makes.
type world struct {
	*Keys
	masterd masterd
	dir     string
	view    *candmap.View
	fresh   bool
}

// newWorld returns node 2 with a map that names these candidates.
func newWorld(t *testing.T, candidates ...int) *world {
	t.Helper()
	w := &world{dir: t.TempDir(), fresh: true, view: viewOf(candidates...)}
	w.Keys = New(Config{
		Identity: identity.Identity{Cluster: ct.Cluster, Node: ct.NodeID(2), Incarnation: 1, Name: ct.Name(2)},
		View:     func() *candmap.View { return w.view }, Fresh: func() bool { return w.fresh },
		SSH: rootkey.New(rootkey.Config{Dir: w.dir}), Masterd: &w.masterd, Certificate: filepath.Join(w.dir, "candidate.pem"),
		Tell: func(context.Context, *candmap.View) error { return nil },
		Now:  time.Now, FileTime: func(path string) (time.Time, error) {
			info, err := os.Lstat(path)
			if err != nil {
				return time.Time{}, err
			}
			return info.ModTime(), nil
		},
		Log: zap.NewNop(), Audit: func(context.Context, audit.Act, []string, error) {}, Changed: func() {},
	})
	return w
}

func viewOf(candidates ...int) *candmap.View {
	return &candmap.View{Map: &candmap.Verified{Map: ct.Map(candidates...)}}
}

// ensure makes the SSH key of node 2 and returns its file.
func (w *world) ensure(t *testing.T) string {
	t.Helper()
	if _, err := w.cfg.SSH.Ensure(ct.NodeID(2)); err != nil {
		t.Fatal(err)
	}
	return w.cfg.SSH.Held()[0].Path
}

// TestG5StrayKeysGo: keys that an interrupted promotion left are destroyed once
// they are old, and only if the map is fresh.
func TestG5StrayKeysGo(t *testing.T) {
	w := newWorld(t, 1)
	path := w.ensure(t)
	if w.hasStrays() {
		t.Error("new keys may be those of a promotion under way")
	}
	old := time.Now().Add(-2 * strayAge)
	for _, p := range []string{path, path + ".pub"} {
		if err := os.Chtimes(p, old, old); err != nil {
			t.Fatal(err)
		}
	}
	if !w.hasStrays() {
		t.Error("old keys are left")
	}
	// A crash while a key is written leaves a temporary file, which counts as a
	// key.
	if err := errors.Join(os.Rename(path, atomicfile.TempName(path)), os.Remove(path+".pub")); err != nil {
		t.Fatal(err)
	}
	if !w.hasStrays() {
		t.Error("a leftover is no key")
	}
	if w.fresh = false; w.hasStrays() {
		t.Error("a stale map decides")
	}
	w.fresh = true
	if !w.cleanUp(t.Context()) || w.masterd.destroyed != 1 || len(w.Files()) > 0 {
		t.Errorf("after the sweep: masterd was asked %d times, files %q", w.masterd.destroyed, w.Files())
	}
}

// TestG5LostRole: a node that loses its role destroys its keys, even if the map is
// stale. A candidate keeps them.
func TestG5LostRole(t *testing.T) {
	w := newWorld(t, 1, 2)
	path := w.ensure(t)
	if !w.cleanUp(t.Context()) || !atomicfile.Exists(path) || w.masterd.destroyed > 0 {
		t.Error("a candidate loses its keys")
	}
	w.view, w.fresh = viewOf(1), false
	w.Lose()
	if !w.cleanUp(t.Context()) || atomicfile.Exists(path) || w.masterd.destroyed != 1 {
		t.Error("the keys outlive the role")
	}
	if w.cleanUp(t.Context()); w.masterd.destroyed != 1 {
		t.Error("they are destroyed again and again")
	}
}

// TestSSHMissing: the map lists a key, and this node does not have it.
func TestSSHMissing(t *testing.T) {
	w := newWorld(t, 1, 2)
	if !w.SSHMissing() {
		t.Error("nobody tells that the listed key is not here")
	}
	w.ensure(t)
	w.view.Map.Candidate(ct.NodeID(2)).SSH = []cluster.SSHKey{w.cfg.SSH.Held()[0].Public}
	if w.SSHMissing() {
		t.Error("the key is here")
	}
	if w.view = viewOf(1); w.SSHMissing() || len(w.Listed()) > 0 {
		t.Error("a node without the role lacks nothing")
	}
}

func TestCheckOrder(t *testing.T) {
	shared := ct.SSHKey("ssh", 1)
	for name, c := range map[string]struct {
		order *rpc.SSHKeyOrder
		ok    bool
	}{
		"none":              {nil, true},
		"usual":             {&rpc.SSHKeyOrder{SSHKeySpec: cluster.SSHKeySpec{Type: "rsa", Bits: 3072}, Storage: cluster.StorageFile}, true},
		"unknown type":      {&rpc.SSHKeyOrder{SSHKeySpec: cluster.SSHKeySpec{Type: "dsa", Bits: 1024}, Storage: cluster.StorageFile}, false},
		"unknown storage":   {&rpc.SSHKeyOrder{SSHKeySpec: cluster.DefaultSSHKey, Storage: "disk"}, false},
		"shared, of a kind": {&rpc.SSHKeyOrder{SSHKeySpec: cluster.DefaultSSHKey, Storage: cluster.StorageFile, Shared: &shared}, true},
		"shared, another":   {&rpc.SSHKeyOrder{SSHKeySpec: cluster.SSHKeySpec{Type: "rsa", Bits: 3072}, Storage: cluster.StorageFile, Shared: &shared}, false},
	} {
		if err := checkOrder(c.order); (err == nil) != c.ok || err != nil && cluster.CodeOf(err) != cluster.CodeBadFormat {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestSweepCompletesKeyFiles: a full disk left a key without its public half, or under the name
// of the next key.
func TestSweepCompletesKeyFiles(t *testing.T) {
	for _, suffix := range []string{"", ".next"} {
		w := newWorld(t, 1, 2)
		path := w.ensure(t)
		if err := errors.Join(os.Remove(path+".pub"), os.Rename(path, path+suffix)); err != nil {
			t.Fatal(err)
		}
		if !w.cleanUp(t.Context()) || !atomicfile.Exists(path) || !atomicfile.Exists(path+".pub") {
			t.Errorf("key in id%s: the files are %q", suffix, w.Files())
		}
	}
}

// TestScopeNodeMakesNoKeys: a scoped person may be logged in, and would read them.
func TestScopeNodeMakesNoKeys(t *testing.T) {
	w := newWorld(t, 1)
	key := rpc.SSHKeyOrder{SSHKeySpec: cluster.DefaultSSHKey, Storage: cluster.StorageFile}
	order := rpc.KeyCreateRequest{Incarnation: 1, SSHSetup: true, SSHKey: &key}
	draft, err := w.cfg.SSH.Prepare(t.Context(), &key, w.cfg.Identity.Node)
	if err != nil {
		t.Fatal(err)
	}

	w.view.Map.ScopeNodes = []cluster.NodeID{ct.NodeID(2)}
	if _, err := w.create(t.Context(), order, draft); cluster.CodeOf(err) != cluster.CodeConflict || len(w.Files()) > 0 {
		t.Errorf("with the mark: %v, files %q", err, w.Files())
	}
	w.view.Map.ScopeNodes = []cluster.NodeID{ct.NodeID(3)}
	if keys, err := w.create(t.Context(), order, draft); err != nil || len(keys.SSH) != 1 {
		t.Errorf("without the mark: %v, %v", keys, err)
	}
}
