package blocklist

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/zap"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/noded/identity"
	"rolekey/rpc"
)

// TestDamagedFile: whoever is evicted must not come back because the file cannot be read.
func TestDamagedFile(t *testing.T) {
	dir, own := t.TempDir(), cluster.NewUUID()
	open := func(c cluster.UUID) (*Evictions, error) {
		return OpenEvictions(EvictionsConfig{Dir: dir, Self: identity.Identity{Cluster: c}})
	}
	e, err := open(own)
	if err != nil {
		t.Fatal(err)
	}
	gone := cluster.NewUUID()
	if _, err := e.add(rpc.Eviction{Node: gone, Incarnation: 1}); err != nil {
		t.Fatal(err)
	}
	if e, err = open(own); err != nil || !e.Has(gone) {
		t.Fatalf("the entry is lost: %v", err)
	}
	if e, err = open(cluster.NewUUID()); err != nil || e.Has(gone) {
		t.Fatalf("the entry counts in another cluster: %v", err)
	}
	for _, text := range []string{"", "{", `{"format":2}`, `{"format":1,"more":true}`} {
		if err := os.WriteFile(filepath.Join(dir, EvictionsFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := open(own); err == nil {
			t.Errorf("%q is read", text)
		}
	}
}

func TestEvictionEndsWithTheIncarnation(t *testing.T) {
	e, err := OpenEvictions(EvictionsConfig{Dir: t.TempDir(), Self: identity.Identity{Cluster: ct.Cluster}, Log: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	m := ct.Map(1, 2, 3)
	evicted := &m.Candidates[2]
	if _, err := e.add(rpc.Eviction{Node: evicted.UUID, Incarnation: evicted.Incarnation}); err != nil {
		t.Fatal(err)
	}
	if e.Follow(&candmap.View{Map: ct.Verified(m, 1, 2)}); !e.Has(evicted.UUID) {
		t.Fatal("the eviction ends while the map has the same candidate")
	}
	evicted.Incarnation++
	if e.Follow(&candmap.View{Map: ct.Verified(m, 1, 2)}); e.Has(evicted.UUID) {
		t.Error("a node that was added again is still evicted")
	}
}

func TestUndoWithoutMap(t *testing.T) {
	e, err := OpenEvictions(EvictionsConfig{
		Dir:     t.TempDir(),
		Self:    identity.Identity{Cluster: ct.Cluster},
		Log:     zap.NewNop(),
		View:    func() *candmap.View { return &candmap.View{} },
		Enforce: func(context.Context) error { return nil },
	})
	if err != nil {
		t.Fatal(err)
	}

	evicted := cluster.NewUUID()
	if _, err := e.add(rpc.Eviction{Node: evicted, Incarnation: 1}); err != nil {
		t.Fatal(err)
	}
	if _, err := e.Undo(t.Context(), evicted.String()); err != nil || e.Has(evicted) {
		t.Errorf("got the error %v and the evictions %v, want neither", err, e.List())
	}
}
