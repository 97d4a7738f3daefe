package vault

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/seal"
)

// TestUnlockRefuses tells apart a typo, the key of another node, and an earlier key.
func TestUnlockRefuses(t *testing.T) {
	p := newPeople(t, "alice")
	at := layout(t)
	reboot(t, at)
	_, r := complete(t, at)
	v := start(at, nil)
	if err := v.Open(contextOf(r)); err != nil {
		t.Fatal(err)
	}
	if _, err := v.SealedLockKeys("alice"); cluster.CodeOf(err) != cluster.CodeNotFound {
		t.Errorf("not locked: %v", err)
	}
	var keys [][]byte
	for generation := range uint64(2) {
		if err := follow(v, p.order(generation, "alice")); err != nil {
			t.Fatal(err)
		}
		key, err := p.open(v, "alice")
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, key)
	}
	reboot(t, at)
	other := seal.Context{Cluster: r.Cluster, Node: cluster.NodeID{9}}
	for want, key := range map[string][]byte{
		"a character is wrong": keys[1][:len(keys[1])-2],
		"for another node":     seal.NewLockKey().Text(other).Reveal(),
		"an earlier lock key":  keys[0],
	} {
		v := start(at, nil)
		err := v.Unlock(contextOf(r), key)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), string(key[20:40])) {
			t.Errorf("%s: %v", want, err)
		}
		if err := v.Open(contextOf(r)); cluster.CodeOf(err) != cluster.CodeLocked {
			t.Errorf("%s: open: %v", want, err)
		}
	}
	if _, err := start(at, nil).SealedLockKeys("bob"); err == nil || !strings.Contains(cluster.HintOf(err), "alice") {
		t.Errorf("a stranger's copy: %v", err)
	}
}

// TestG6LockedFromTheFirstWrite: a node that becomes a candidate of a cluster that locks has
// no key on disk that the keyring's first file could open.
func TestG6LockedFromTheFirstWrite(t *testing.T) {
	p := newPeople(t, "alice")
	for nth := 0; ; nth++ {
		at, r := layout(t), keysOf(1, 1)
		reboot(t, at)
		r.Lock = new(p.order(1, "alice"))
		writes := 0
		v := start(at, func(string) error {
			if writes++; nth > 0 && writes >= nth {
				return errCrash
			}
			return nil
		})
		_, err := v.Ensure(r, nil)
		if err != nil { // and the power fails
			reboot(t, at)
			mustEnsure(t, start(at, nil), r)
		}
		ring := start(at, nil)
		if err := ring.Open(contextOf(r)); err != nil {
			t.Fatal(err)
		}
		if _, locked := ring.Keyring().Locked(); !locked || len(ring.Keyring().Keys()) != 1 {
			t.Errorf("write %d: locked %v, %d keys", nth, locked, len(ring.Keyring().Keys()))
		}
		if nth > 0 && err == nil {
			return
		}
	}
}

// TestUnlockWithoutRoomInMemory: a full /run keeps nobody from unlocking.
func TestUnlockWithoutRoomInMemory(t *testing.T) {
	p := newPeople(t, "alice")
	at := layout(t)
	reboot(t, at)
	_, r := complete(t, at)
	v := start(at, nil)
	if err := errors.Join(v.Open(contextOf(r)), follow(v, p.order(1, "alice"))); err != nil {
		t.Fatal(err)
	}
	reboot(t, at)
	p.unlock(t, start(at, func(string) error { return unix.ENOSPC }), contextOf(r))
}

// TestG6ReadableKeysGetNoRole: a promotion was interrupted, and then the cluster began to lock its
// disks. The next promotion uses none of the keys that lay readable.
func TestG6ReadableKeysGetNoRole(t *testing.T) {
	p := newPeople(t, "alice")
	for _, restart := range []bool{false, true} {
		at, r := layout(t), keysOf(1, 1)
		reboot(t, at)
		v := start(at, nil)
		old := mustEnsure(t, v, r)
		if restart {
			v = start(at, nil)
		}
		r.Lock = new(p.order(1, "alice"))
		keys := mustEnsure(t, v, r)
		if sameKeys(old, keys) {
			t.Error("it keeps the readable keys")
		}
		if again := mustEnsure(t, v, r); !sameKeys(keys, again) {
			t.Error("the same order again makes other keys")
		}
		p.follows(t, at, r, *r.Lock)
	}
}

// TestDeletedCopyComesBack: nobody should find out after a reboot that a copy is missing.
func TestDeletedCopyComesBack(t *testing.T) {
	p := newPeople(t, "alice", "bob")
	at := layout(t)
	reboot(t, at)
	_, r := complete(t, at)
	v, o := start(at, nil), p.order(1, "alice", "bob")
	if err := errors.Join(v.Open(contextOf(r)), follow(v, o), os.Remove(filepath.Join(at.UnlockDir(), "alice")), follow(v, o)); err != nil {
		t.Fatal(err)
	}
	p.follows(t, at, r, o)
}

// TestKeyIsKeptInMemoryOnly: on a disk a kept key would unlock the candidate for a thief.
func TestKeyIsKeptInMemoryOnly(t *testing.T) {
	p := newPeople(t, "alice")
	at := layout(t)
	reboot(t, at)
	_, r := complete(t, at)
	v := New(LockConfig{Paths: at, InMemory: func(string) bool { return false }})
	if err := errors.Join(v.Open(contextOf(r)), follow(v, p.order(1, "alice"))); err != nil {
		t.Fatal(err)
	}
	if atomicfile.Exists(at.LockKey()) {
		t.Error("the open key is on disk")
	}
	key, err := p.open(v, "alice")
	if err != nil {
		t.Fatal(err)
	}
	credential := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(credential, key, 0o400); err != nil {
		t.Fatal(err)
	}
	if err := New(LockConfig{Paths: at, Credential: credential}).Open(contextOf(r)); err != nil {
		t.Errorf("with the key from the service manager: %v", err)
	}
	if reply := v.Destroy(); len(reply.Problems) > 0 || atomicfile.Exists(at.UnlockDir()) {
		t.Errorf("destroyed: %+v", reply)
	}
}

// TestG7LockedRoleLostAndCrashed: the removal of a locked candidate's files is interrupted
// after each file, and the machine reboots. The next role needs nobody to unlock the last one.
func TestG7LockedRoleLostAndCrashed(t *testing.T) {
	p := newPeople(t, "alice")
	for n := range len(paths.Layout{}.CandidateFiles()) + 1 {
		at := layout(t)
		reboot(t, at)
		old, r := complete(t, at)
		v := start(at, nil)
		if err := errors.Join(v.Open(contextOf(r)), follow(v, p.order(1, "alice"))); err != nil {
			t.Fatal(err)
		}
		for _, path := range at.CandidateFiles()[:n] {
			if err := os.RemoveAll(path); err != nil {
				t.Fatal(err)
			}
		}
		reboot(t, at)
		if !atomicfile.Missing(at.CandidateCert()) { // as noded does before it asks for new keys
			if reply := start(at, nil).Destroy(); len(reply.Problems) > 0 {
				t.Errorf("after %d files: %v", n, reply.Problems)
			}
		}
		r.Certificate, r.Lock = nil, new(p.order(1, "alice"))
		keys, err := start(at, nil).Ensure(r, nil)
		if err != nil || sameKeys(old, keys) {
			t.Errorf("after %d files: the next promotion: %v", n, err)
		}
		p.follows(t, at, r, *r.Lock)
	}
}

// TestG4SignsWhileItLocks: the removal of a person also changes the lock. The map that takes
// the person's access away must not wait for that.
func TestG4SignsWhileItLocks(t *testing.T) {
	p := newPeople(t, "alice")
	at := layout(t)
	reboot(t, at)
	_, r := complete(t, at)
	var v *Vault
	steps := 0
	v = start(at, func(string) error {
		if v.Signer() == nil || v.Certificate() == nil { // it would hang here
			t.Error("no keys")
		}
		steps++
		return nil
	})
	if err := errors.Join(v.Open(contextOf(r)), follow(v, p.order(1, "alice"))); err != nil || steps == 0 {
		t.Errorf("%d steps, %v", steps, err)
	}
}
