package vault

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"filippo.io/age"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/input/recipients"
	"rolekey/internal/paths"
	"rolekey/rpc"
	"rolekey/seal"
	"rolekey/tests/harness/suite"
)

// people can unlock candidates.
type people map[string]*age.X25519Identity

func newPeople(t *testing.T, names ...string) people {
	t.Helper()
	p := people{}
	for _, name := range names {
		id, err := age.GenerateX25519Identity()
		if err != nil {
			t.Fatal(err)
		}
		p[name] = id
	}
	return p
}

// order locks the candidates for these people; without any it unlocks them.
func (p people) order(generation uint64, names ...string) rpc.LockOrder {
	o := rpc.LockOrder{On: len(names) > 0, Generation: generation}
	for _, name := range names {
		o.Recipients = append(o.Recipients, rpc.LockRecipient{Name: name, Key: p[name].Recipient().String()})
	}
	return o
}

// open decrypts a person's copy of the lock key.
func (p people) open(v *Vault, name string) ([]byte, error) {
	copies, err := v.SealedLockKeys(name)
	if err != nil {
		return nil, err
	}
	return recipients.Open(copies[0], p[name])
}

// start is a masterd that starts on the files that lie there. step may make a write fail.
func start(at paths.Layout, step func(string) error) *Vault {
	return New(LockConfig{Paths: at, InMemory: func(string) bool { return true }, Step: step})
}

// follow has a vault follow an order, without raft's data.
func follow(v *Vault, o rpc.LockOrder) error {
	return v.Follow(func() (rpc.LockOrder, error) { return o, nil }, func() error { return nil })
}

// reboot loses what is in memory.
func reboot(t *testing.T, at paths.Layout) {
	t.Helper()
	if err := os.RemoveAll(at.RunDir()); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(at.RunDir(), 0o755); err != nil {
		t.Fatal(err)
	}
}

// unlock opens the vault after a start, with the key of the first person who has one.
func (p people) unlock(t *testing.T, v *Vault, ctx seal.Context) {
	t.Helper()
	err := v.Open(ctx)
	if err == nil {
		return
	}
	if cluster.CodeOf(err) != cluster.CodeLocked {
		t.Fatalf("open: %v", err)
	}
	names := v.Unlockers()
	if len(names) == 0 {
		t.Fatal("it is locked, and nobody can unlock it")
	}
	key, err := p.open(v, names[0])
	if err == nil {
		err = v.Unlock(ctx, key)
	}
	if err == nil {
		err = v.Open(ctx)
	}
	if err != nil {
		t.Fatalf("unlock as %s: %v", names[0], err)
	}
}

var errCrash = errors.New("crash")

// TestG6LockCrashes interrupts each change of the lock at each write, by a full disk or by the
// end of the power. The keys open afterwards: without a person after a restart, and by a
// person's key after a reboot. The next Follow completes the change.
func TestG6LockCrashes(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.AvoidRaceDetector(t)
	p := newPeople(t, "alice", "bob", "carol")
	on, off := p.order(1, "alice", "bob"), p.order(3)
	for name, c := range map[string]struct{ from, to rpc.LockOrder }{
		"lock":    {p.order(0), on},
		"unlock":  {on, off},
		"remove":  {on, p.order(2, "bob")},
		"replace": {on, p.order(2, "carol")},
		"add":     {on, p.order(1, "alice", "bob", "carol")},
	} {
		t.Run(name, func(t *testing.T) {
			writes := 0
			for at := 1; ; at++ {
				failed := false
				for _, kind := range []string{"full disk", "restart", "reboot"} {
					failed = interrupted(t, p, c.from, c.to, at, kind)
				}
				if !failed {
					break
				}
				writes = at
			}
			if writes < 2 {
				t.Errorf("only %d writes", writes)
			}
		})
	}
}

// interrupted makes one write fail, and reports whether there was one.
func interrupted(t *testing.T, p people, from, to rpc.LockOrder, nth int, kind string) bool {
	t.Helper()
	at := layout(t)
	reboot(t, at)
	keys, r := complete(t, at)
	v := start(at, nil)
	if err := errors.Join(v.Open(contextOf(r)), follow(v, from)); err != nil {
		t.Fatal(err)
	}
	writes, last := 0, ""
	v = start(at, func(step string) error {
		if writes++; writes == nth || writes > nth && kind != "full disk" {
			last = step
			return errCrash
		}
		return nil
	})
	if err := v.Open(contextOf(r)); err != nil {
		t.Fatal(err)
	}
	err := follow(v, to)
	if (err != nil) != (writes >= nth) {
		t.Fatalf("write %d, %s: %v", nth, last, err)
	}
	switch kind {
	case "restart":
		if v = start(at, nil); v.Open(contextOf(r)) != nil {
			t.Errorf("write %d, %s: a restart needs a person", nth, last)
		}
	case "reboot":
		reboot(t, at)
		v = start(at, nil)
	}
	p.unlock(t, v, contextOf(r))
	if err := follow(v, to); err != nil {
		t.Fatalf("write %d, %s, %s: again: %v", nth, last, kind, err)
	}
	p.follows(t, at, r, to)
	if !bytes.Equal(candmap.PublicHalf(v.Signer()), keys.Signing) {
		t.Errorf("write %d, %s: the signing key is another", nth, last)
	}
	return err != nil
}

// follows checks that the files are as ordered, and nothing of an earlier lock is left.
func (p people) follows(t *testing.T, at paths.Layout, r rpc.LocalKeysRequest, o rpc.LockOrder) {
	t.Helper()
	id, locked, err := seal.LockID(at.Keyring())
	if err != nil || locked != o.On || atomicfile.Exists(at.LockKey()) != o.On || atomicfile.Exists(at.NextUnlockDir()) {
		t.Errorf("locked %v with %s, %v; the key is kept: %v", locked, id, err, atomicfile.Exists(at.LockKey()))
	}
	if !o.On && atomicfile.Exists(at.UnlockDir()) {
		t.Error("copies of the lock key are left")
	}
	v := start(at, nil)
	if err := v.Open(contextOf(r)); err != nil || len(v.Keyring().Keys()) != 1 {
		t.Fatalf("a restart: %v", err)
	}
	var want []string
	for _, to := range o.Recipients {
		want = append(want, to.Name)
		reboot(t, at)
		v := start(at, nil)
		key, err := p.open(v, to.Name)
		if err := errors.Join(err, v.Unlock(contextOf(r), key), v.Open(contextOf(r))); err != nil {
			t.Errorf("%s: %v", to.Name, err)
		}
	}
	if files, _ := filepath.Glob(filepath.Join(at.UnlockDir(), "[a-z]*")); len(files) != len(want) || !slices.Equal(v.Unlockers(), want) {
		t.Errorf("copies for %q in %q, want %q", v.Unlockers(), files, want)
	}
}

// TestG7LockAfterManyFailures: the disk fails while one person after the other is replaced. When
// it works again, the keyring follows.
func TestG7LockAfterManyFailures(t *testing.T) {
	p := newPeople(t, "alice")
	at := layout(t)
	reboot(t, at)
	_, r := complete(t, at)
	v := start(at, nil)
	if err := v.Open(contextOf(r)); err != nil {
		t.Fatal(err)
	}
	var last rpc.LockOrder
	for generation := range uint64(20) {
		last = p.order(generation, "alice")
		if err := v.Follow(func() (rpc.LockOrder, error) { return last, nil }, func() error { return errCrash }); !errors.Is(err, errCrash) {
			t.Fatalf("change %d: %v", generation, err)
		}
	}
	if err := follow(v, last); err != nil {
		t.Fatal(err)
	}
	p.follows(t, at, r, last)
}

// TestLockedIsNotLost: no order makes other keys while the keyring is locked, and none is
// answered as if the keys were lost.
func TestLockedIsNotLost(t *testing.T) {
	p := newPeople(t, "alice")
	at := layout(t)
	reboot(t, at)
	_, r := complete(t, at)
	v := start(at, nil)
	if err := errors.Join(v.Open(contextOf(r)), follow(v, p.order(1, "alice"))); err != nil {
		t.Fatal(err)
	}
	reboot(t, at)
	before := tree(t, at.MasterdDir())
	plain, next := r, r
	plain.Certificate, next.Next = nil, true
	for name, order := range map[string]rpc.LocalKeysRequest{"create": plain, "certificate": r, "next": next} {
		if _, err := start(at, nil).Ensure(order, nil); cluster.CodeOf(err) != cluster.CodeLocked {
			t.Errorf("%s: %v", name, err)
		}
	}
	if after := tree(t, at.MasterdDir()); after != before {
		t.Errorf("files have changed:\n%s\nwere\n%s", after, before)
	}
}

// tree describes all files in a folder.
func tree(t *testing.T, dir string) string {
	t.Helper()
	text := ""
	err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			b, err := os.ReadFile(path)
			text += path + " " + cluster.DigestOf(b).String() + "\n"
			return err
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return text
}
