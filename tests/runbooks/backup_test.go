package runbooks

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// TestBackup makes backups with the real commands: to a file and to a pipe, on
// the master, on another candidate, and without a majority.
func TestBackup(t *testing.T) {
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	w := up(t, lab.Config{Nodes: 3, CandidatePoolSize: 3})
	key := filepath.Join(t.TempDir(), "age.key")
	w.Check(os.WriteFile(key, []byte(id.String()+"\n"), 0o600))
	file := filepath.Join(t.TempDir(), "cluster.backup")
	to := id.Recipient().String()
	w.WantExit(1, "node1", "gnt-cluster", "backup", file)
	w.WantExit(0, "node1", "gnt-cluster", "backup", file, "--recipient", to)
	info, err := os.Stat(file)
	w.Check(err)
	text, err := os.ReadFile(file)
	w.Check(err)
	if info.Mode().Perm() != 0o600 || bytes.Contains(text, []byte("RKBACKUP")) {
		t.Errorf("mode %v, or in clear", info.Mode())
	}
	r := w.WantExit(0, "node2", "gnt-cluster", "backup", "--verify", file, "--identity", key)
	if !strings.Contains(r.Stdout, lab.ClusterName) {
		t.Errorf("verify says: %s", r.Stdout)
	}
	w.Check(os.WriteFile(file, text[:len(text)-1], 0o600))
	w.WantExit(1, "node2", "gnt-cluster", "backup", "--verify", file, "--identity", key)
	w.WantExit(0, "node1", "gnt-cluster", "admin", "add", "alice", "--recipient", to)
	if r = w.WantExit(0, "node1", "gnt-cluster", "backup", file); !strings.Contains(r.Stdout, "Encrypted to alice: "+to) {
		t.Errorf("backup says: %s", r.Stdout)
	}
	w.WantExit(0, "node2", "gnt-cluster", "backup", "--verify", file, "--identity", key)
	for _, n := range []string{"node1", "node2"} {
		w.Check(w.Kill(w.Ctx, n, lab.All))
	}
	w.WaitUntil("node3 knows that it is cut off", func(ctx context.Context) error {
		r, err := w.Sh(ctx, "node3", "gnt-cluster", "backup", file)
		return cmp.Or(err, r.Want(3))
	})
	piped := w.WantExit(3, "node3", "gnt-cluster", "backup", "-", "--recipient", to)
	read := w.must1(w.Feed(w.Ctx, "node3", piped.Stdout, "gnt-cluster", "backup", "--verify", "-", "--identity", key))
	w.Check(read.Want(0))
}

func (w *world) must1(r kit.Run, err error) kit.Run {
	w.T.Helper()
	w.Check(err)
	return r
}
