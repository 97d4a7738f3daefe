package rootkey

import (
	"context"
	"errors"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/sshkeys"
)

var rsaSpec = cluster.SSHKeySpec{Type: "rsa", Bits: 3072}

// TestG4SlowKeyHoldsUpNothing: if its peer is revoked, a call ends although the key
// is still being generated. A repeated call gets that key.
func TestG4SlowKeyHoldsUpNothing(t *testing.T) {
	var m maker
	defer m.running.Wait()
	revoked, cancel := context.WithCancelCause(t.Context())
	why := errors.New("not the master any more")
	cancel(why)
	done := m.begin(rsaSpec, cluster.NodeID{1})
	if _, err := m.make(revoked, rsaSpec, cluster.NodeID{1}); !errors.Is(err, why) {
		t.Fatalf("a revoked call: %v", err)
	}
	<-done
	first, err := m.make(t.Context(), rsaSpec, cluster.NodeID{1})
	if err != nil {
		t.Fatal(err)
	}
	if m.begin(rsaSpec, cluster.NodeID{1}) != done {
		t.Error("the key that nobody took is not given")
	}
	if again, err := m.make(t.Context(), rsaSpec, cluster.NodeID{1}); err != nil || again != first {
		t.Errorf("the same order again makes another key: %v", err)
	}
	m.markTaken(first)
	if again, err := m.make(t.Context(), rsaSpec, cluster.NodeID{1}); err != nil || again.key.Equal(first.key) {
		t.Errorf("a key that is in use is given again: %v", err)
	}
}

// TestMakerKinds: keys of two kinds are generated one after the other, and each
// call gets its own.
func TestMakerKinds(t *testing.T) {
	var m maker
	defer m.running.Wait()
	type made struct {
		d   *Draft
		err error
	}
	specs := []cluster.SSHKeySpec{{Type: "ed25519"}, {Type: "ecdsa", Bits: 256}, {Type: "ecdsa", Bits: 521}, rsaSpec}
	out := make([]chan made, len(specs))
	for i, s := range specs {
		out[i] = make(chan made, 1)
		go func() {
			d, err := m.make(t.Context(), s, cluster.NodeID{1})
			out[i] <- made{d, err}
		}()
	}
	for i, c := range out {
		if got := <-c; got.err != nil || got.d == nil || got.d.key.Type == "" {
			t.Errorf("%s: %v", specs[i], got.err)
		}
	}
}

// TestStorageSwitchKeepsTheNewKey: the new key is not listed yet, and it is unknown
// whether the key in the file or the one in memory is older.
func TestStorageSwitchKeepsTheNewKey(t *testing.T) {
	for _, way := range [][2]cluster.SSHKeyStorage{{cluster.StorageAgent, cluster.StorageFile}, {cluster.StorageFile, cluster.StorageAgent}} {
		k := keysAt(paths.Layout{Root: t.TempDir()})
		old := given(t, k, orderOf("ed25519", 0, way[0]))
		k.Retire([]cluster.SSHKey{old}, cluster.NodeID{1}, time.Time{})
		next := given(t, k, orderOf("ed25519", 0, way[1], old), old)
		if removed, _ := k.Retire([]cluster.SSHKey{old}, cluster.NodeID{1}, time.Time{}); len(removed) > 0 {
			t.Errorf("from %s to %s: %q is destroyed before the map lists the new key", way[0], way[1], removed)
		}
		k.Retire([]cluster.SSHKey{old, next}, cluster.NodeID{1}, time.Time{})
		k.Retire([]cluster.SSHKey{next}, cluster.NodeID{1}, time.Time{})
		if held := k.Held(); len(held) != 1 || !held[0].Public.Equal(next) || held[0].Storage() != way[1] {
			t.Errorf("from %s to %s: %d keys are left", way[0], way[1], len(held))
		}
	}
}

// TestKeysInMemoryLeaveNothing: of a key in memory only the public half is on disk,
// and the next run removes that.
func TestKeysInMemoryLeaveNothing(t *testing.T) {
	at := paths.Layout{Root: t.TempDir()}
	k := keysAt(at)
	key := given(t, k, orderOf("ed25519", 0, cluster.StorageAgent))
	k.socket = "/run/agent"
	files, agent, err := k.Identities(cluster.NodeID{1}, []cluster.SSHKey{key})
	if err != nil || len(files) != 1 || agent != "/run/agent" {
		t.Fatalf("identities %q, agent %q: %v", files, agent, err)
	}
	if files, agent, err := k.Identities(cluster.NodeID{1}, nil); err != nil || len(files) != 0 || agent != "" {
		t.Errorf("a key that is not listed is offered: %q, %q, %v", files, agent, err)
	}
	if strays, err := k.dir.Strays(); err != nil || len(strays) > 0 {
		t.Errorf("private keys on disk: %q, %v", strays, err)
	}
	again := keysAt(at)
	if err := again.Recover(cluster.NodeID{1}); err != nil {
		t.Fatal(err)
	}
	if found, err := again.dir.Present(); err != nil || len(found) > 0 || len(again.Held()) > 0 {
		t.Errorf("after a restart: %q, %v", found, err)
	}
}

// TestHalfStoredKeyIsNotGivenAgain: the disk took the private half of a key, and not the public
// one. An order that avoids this key gets another, also after the key is destroyed.
func TestHalfStoredKeyIsNotGivenAgain(t *testing.T) {
	node := cluster.NodeID{1}
	for _, retired := range []bool{false, true} {
		full := errors.New("no space left on device")
		k := New(Config{Dir: t.TempDir(), Step: func(name string) error {
			if name == "its public half is written" {
				return full
			}
			return nil
		}})
		o := orderOf("ed25519", 0, cluster.StorageFile)
		d, err := k.Prepare(t.Context(), &o, node)
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := k.Order(o, sshkeys.SealContext{Node: node}, nil, d); !errors.Is(err, full) {
			t.Fatalf("order on a full disk: %v", err)
		}
		full = nil
		first := given(t, k, o)
		if retired {
			k.Retire([]cluster.SSHKey{first}, node, time.Time{})
			k.Retire(nil, node, time.Time{})
		} else {
			o.Avoid = []cluster.SSHKey{first}
		}
		if given(t, k, o).Equal(first) {
			t.Errorf("retired %v: the replaced key is given again", retired)
		}
	}
}
