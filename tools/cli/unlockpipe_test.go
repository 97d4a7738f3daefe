package cli

import (
	"bytes"
	"context"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/testing/suite"
	"rolekey/masterd/lock"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/vault"
	"rolekey/rpc"
	"rolekey/seal"
)

// pipe runs a program that decrypts, and returns its output.
func pipe(t *testing.T, in, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	var problems bytes.Buffer
	cmd.Stdin, cmd.Stderr = strings.NewReader(in), &problems
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", name, err, problems.String())
	}
	return string(out)
}

// newGPG makes a key in a home folder of GnuPG, and returns its public half.
func newGPG(t *testing.T) (public string) {
	t.Helper()
	suite.RequirePrograms(t, "gpg")
	home, err := os.MkdirTemp("", "gpg") // t.TempDir is too long for the agent's socket
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("GNUPGHOME", home)
	t.Cleanup(func() {
		_ = exec.Command("gpgconf", "--homedir", home, "--kill", "all").Run()
		if err := os.RemoveAll(home); err != nil {
			t.Error(err)
		}
	})
	pipe(t, "", "gpg", "--batch", "--quiet", "--passphrase", "", "--quick-generate-key", "bob", "future-default", "default", "never")
	return pipe(t, "", "gpg", "--export", "--armor", "bob")
}

// lockedNode makes the machine a locked candidate, which these people can unlock.
func (m *machine) lockedNode(people ...rpc.LockRecipient) *vault.Vault {
	m.t.Helper()
	cfg := lock.Config{Paths: m.at, InMemory: func(string) bool { return true }}
	r := rpc.LocalKeysRequest{Cluster: cluster.UUID{1}, Node: cluster.NodeID{2}, Incarnation: 1, Name: "node1.lab.test"}
	r.Lock = &rpc.LockOrder{On: true, Generation: 1, Recipients: people}
	if _, err := vault.NewWith(cfg).Ensure(r, nil); err != nil {
		m.t.Fatal(err)
	}
	if err := os.Remove(m.at.LockKey()); err != nil { // as a reboot does
		m.t.Fatal(err)
	}
	v, ctx := vault.NewWith(cfg), seal.Context{Cluster: r.Cluster, Node: r.Node, Incarnation: 1}
	mux := http.NewServeMux()
	rpc.HandleLocal(mux, http.MethodGet, rpc.LocalUnlock, func(ctx context.Context, _ *struct{}) (any, error) {
		copies, err := v.SealedLockKeys(rpc.LocalQuery(ctx, "name"))
		return rpc.SealedLockKeys{Copies: copies}, err
	})
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalUnlock, func(_ context.Context, r *rpc.UnlockRequest) (any, error) {
		err := v.Unlock(ctx, r.Key)
		if err == nil {
			err = v.Open(ctx)
		}
		return rpc.UnlockReply{Unlocked: err == nil}, err
	})
	rapitest.ServeUnix(m.t, m.at.MasterdSock(), mux)
	return v
}

// TestUnlockWithOtherPrograms: age and gpg can decrypt what the node prints, and the node
// takes what they print.
func TestUnlockWithOtherPrograms(t *testing.T) {
	suite.Require(t, suite.Slow)
	file, alice := person(t)
	age := filepath.Join(t.TempDir(), "age")
	build := exec.Command("go", "build", "-trimpath", "-o", age, "filippo.io/age/cmd/age")
	build.Env = append(os.Environ(), "CGO_ENABLED=0") // as make builds, so that the libraries are there
	if out, err := build.CombinedOutput(); err != nil {
		t.Skipf("SKIP: age cannot be built: %s", out)
	}
	people := []rpc.LockRecipient{{Name: "alice", Key: alice.Text}, {Name: "bob", Key: newGPG(t)}}
	for name, program := range map[string][]string{"alice": {age, "-d", "-i", file}, "bob": {"gpg", "--quiet", "-d"}} {
		m := newMachine(t)
		v := m.lockedNode(people...)
		key := pipe(t, m.want(Cluster, "unlock", "--sealed", name), program[0], program[1:]...)
		var out, problems bytes.Buffer
		code := m.runAs(func(a *app) { a.run.In = strings.NewReader(key) }, &out, &problems, Cluster, "unlock", "-")
		if code != ExitOK || out.String() != "unlocked\n" || v.Keyring() == nil {
			t.Errorf("%s: %d, %s%s", name, code, out.String(), problems.String())
		}
	}
}

// TestUnlockWithGPG from a workstation.
func TestUnlockWithGPG(t *testing.T) {
	_, alice := person(t)
	bob := newGPG(t)
	dir := withSSH(t)
	m := newMachine(t)
	v := m.lockedNode(rpc.LockRecipient{Name: "alice", Key: alice.Text}, rpc.LockRecipient{Name: "bob", Key: bob})
	if err := os.WriteFile(filepath.Join(dir, "node1"), []byte(m.want(Cluster, "unlock", "--sealed", "*")), 0o600); err != nil {
		t.Fatal(err)
	}
	if out := m.want(Cluster, "unlock", "node1"); out != "node1: unlocked\n" {
		t.Errorf("printed %q", out)
	}
	key, err := os.ReadFile(filepath.Join(dir, "node1.key"))
	if err == nil {
		err = v.Unlock(seal.Context{Cluster: cluster.UUID{1}, Node: cluster.NodeID{2}, Incarnation: 1}, key)
	}
	if err != nil {
		t.Error(err)
	}
}
