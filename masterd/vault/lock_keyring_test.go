package vault

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"filippo.io/age"
	"golang.org/x/sys/unix"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/rpc"
	"rolekey/seal"
)

// TestG6MemoryIsNoDisk: only what the kernel calls a file system in memory may hold the key.
func TestG6MemoryIsNoDisk(t *testing.T) {
	for dir, want := range map[string]bool{"/proc": false, "/nowhere": false, "/dev/shm": true} {
		var fs unix.Statfs_t
		if want && (unix.Statfs(dir, &fs) != nil || fs.Type != unix.TMPFS_MAGIC) {
			continue // this machine has none
		}
		if got := inMemory(dir); got != want {
			t.Errorf("%s: %v", dir, got)
		}
	}
}

// TestUnusableKeysLockNobodyOut: one bad key keeps nobody else from unlocking, and a keyring
// that nobody could unlock is not locked.
func TestUnusableKeysLockNobodyOut(t *testing.T) {
	at := paths.Layout{Root: t.TempDir()}
	for _, dir := range []string{at.MasterdDir(), at.RunDir()} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	ring, err := seal.Ensure(at.Keyring(), seal.Context{Cluster: cluster.UUID{1}, Node: cluster.NodeID{2}, Incarnation: 1})
	if err != nil {
		t.Fatal(err)
	}
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	good := id.Recipient().String()
	bad := []rpc.LockRecipient{{Name: "mallory", Key: "age1"}, {Name: "../keyring", Key: good}, {Name: indexName, Key: good}, {Name: "", Key: good}}
	l := NewLock(LockConfig{Paths: at, InMemory: func(string) bool { return true }})
	if err := l.Follow(ring, rpc.LockOrder{On: true, Generation: 1, Recipients: bad}); err == nil {
		t.Error("it is locked for nobody")
	}
	if _, locked, err := seal.LockID(at.Keyring()); err != nil || locked {
		t.Errorf("locked %v, %v", locked, err)
	}
	if err := l.Follow(ring, rpc.LockOrder{On: true, Generation: 1, Recipients: append(bad, rpc.LockRecipient{Name: "alice", Key: good})}); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(at.UnlockDir(), "[a-z]*"))
	if err != nil || len(files) != 1 || !slices.Equal(l.People(), []string{"alice"}) {
		t.Errorf("copies for %q in %q, %v", l.People(), files, err)
	}
}
