package cli

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/vault"
	"rolekey/rpc"
	"rolekey/seal"
	"rolekey/tests/harness/suite"
	"rolekey/tools/cli/keys"
)

// person returns an administrator's identity file and recipient.
func person(t *testing.T) (file string, to recipients.Recipient) {
	t.Helper()
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	file = filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, []byte(id.String()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if to, err = recipients.Parse(id.Recipient().String()); err != nil {
		t.Fatal(err)
	}
	return file, to
}

func sealTo(t *testing.T, to recipients.Recipient, text []byte) []byte {
	t.Helper()
	sealed, err := recipients.Encrypt([]recipients.Recipient{to}, cluster.NewSecret(text))
	if err != nil {
		t.Fatal(err)
	}
	return sealed
}

// nodesBySSH stands for nodes that log in root: it answers with the file that is called like the
// node, and stores the key that it gets beside that. The login itself prints something, too.
const nodesBySSH = `#!/bin/sh
for last; do :; done
node=${3#root@}
[ -e "$DIR/$node" ] || { printf 'ssh: connect to host \033[2J%s: no route\r\n' "$node" >&2; exit 255; }
case "$last" in
"rolekey cluster unlock --sealed '*'") echo "Welcome"; cat "$DIR/$node"; echo "These can unlock this node: alice" >&2 ;;
"rolekey cluster unlock -") cat >"$DIR/$node.key"; echo "Welcome"; echo unlocked ;;
*) echo "unexpected: $*" >&2; exit 1 ;;
esac
`

func withSSH(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "ssh"), []byte(nodesBySSH), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("DIR", dir)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return dir
}

// TestUnlockFromWorkstation: each node gets its own key, and one that fails stops no other.
func TestUnlockFromWorkstation(t *testing.T) {
	dir := withSSH(t)
	file, alice := person(t)
	other, bob := person(t)
	keys := map[string][]byte{}
	for i, node := range []string{"node1", "node3"} {
		keys[node] = seal.NewLockKey().Text(seal.Context{Node: cluster.NodeID{byte(i + 1)}}).Reveal()
		copies := append(sealTo(t, bob, keys[node]), sealTo(t, alice, keys[node])...)
		if err := os.WriteFile(filepath.Join(dir, node), copies, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	m := newMachine(t)
	for _, id := range []string{file, other} {
		r := m.run(Cluster, "unlock", "node1", "node2", "node3", "--identity", id)
		if r.code != ExitFailed || r.out != "node1: unlocked\nnode3: unlocked\n" || !strings.Contains(r.err, "no route") ||
			strings.Contains(r.err, "\033") || strings.Contains(r.err, "000d") || !strings.Contains(r.err, "1 of 3 node(s)") {
			t.Errorf("%+v", r)
		}
		for node, want := range keys {
			if got, err := os.ReadFile(filepath.Join(dir, node+".key")); err != nil || string(got) != string(want) {
				t.Errorf("%s got %q, %v", node, got, err)
			}
		}
	}
	if r := m.run(Cluster, "unlock", "node1"); r.code != ExitFailed || !strings.Contains(r.err, "give --identity FILE") {
		t.Errorf("without a key: %+v", r)
	}
	stranger, _ := person(t)
	if r := m.run(Cluster, "unlock", "node1", "--identity", stranger); r.code != ExitFailed || !strings.Contains(r.err, "not encrypted to this identity") {
		t.Errorf("a stranger's key: %+v", r)
	}
}

// TestG9UnlockDecryptsNothingElse: a node gets no other secret of the person back.
func TestG9UnlockDecryptsNothingElse(t *testing.T) {
	dir := withSSH(t)
	file, alice := person(t)
	if err := os.WriteFile(filepath.Join(dir, "node1"), sealTo(t, alice, []byte("a recovery key")), 0o600); err != nil {
		t.Fatal(err)
	}
	r := newMachine(t).run(Cluster, "unlock", "node1", "--identity", file)
	if _, err := os.Stat(filepath.Join(dir, "node1.key")); err == nil || r.code != ExitFailed || !strings.Contains(r.err, "no lock key") {
		t.Errorf("%+v", r)
	}
}

// TestUnlockOnTheNode prints the encrypted key, and takes the open one from standard input.
func TestUnlockOnTheNode(t *testing.T) {
	m := newMachine(t)
	mux := http.NewServeMux()
	rpc.HandleLocal(mux, http.MethodGet, rpc.LocalUnlock, func(ctx context.Context, _ *struct{}) (any, error) {
		if name := rpc.LocalQuery(ctx, "name"); name != "alice & co" {
			return nil, cluster.Errorf(cluster.CodeNotFound, "%q cannot unlock this node", name)
		}
		return rpc.SealedLockKeys{Copies: [][]byte{[]byte("sealed\n")}}, nil
	})
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalUnlock, func(_ context.Context, r *rpc.UnlockRequest) (any, error) {
		if string(r.Key) != "right\n" {
			return nil, cluster.Errorf(cluster.CodeBadFormat, "a typo")
		}
		return rpc.UnlockReply{Unlocked: true}, nil
	})
	rapitest.ServeUnix(t, m.at.MasterdSock(), mux)
	if out := m.want(Cluster, "unlock", "--sealed", "alice & co"); out != "sealed\n" {
		t.Errorf("printed %q", out)
	}
	for in, want := range map[string]result{
		"right\n": {ExitOK, "unlocked\n", ""}, "wrong\n": {ExitFailed, "", "a typo"}, "": {ExitFailed, "", "holds no lock key"},
	} {
		var out, problems strings.Builder
		code := m.runAs(func(a *app) { a.run.In = strings.NewReader(in) }, &out, &problems, Cluster, "unlock", "-")
		if code != want.code || out.String() != want.out || !strings.Contains(problems.String(), want.err) {
			t.Errorf("%q: %d, %q, %q", in, code, out.String(), problems.String())
		}
	}
	for _, args := range [][]string{{}, {"-", "node1"}, {"--sealed", "alice", "node1"}, {"--sealed", "alice", "--identity", "x"}, {"-", "--as", "bob"}} {
		if r := m.run(Cluster, append([]string{"unlock"}, args...)...); r.code != ExitFailed || !strings.Contains(r.err, "usage: ") {
			t.Errorf("%q: %+v", args, r)
		}
	}
}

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
	cfg := vault.LockConfig{Paths: m.at, InMemory: func(string) bool { return true }}
	r := rpc.LocalKeysRequest{Cluster: cluster.UUID{1}, Node: cluster.NodeID{2}, Incarnation: 1, Name: "node1.lab.test"}
	r.Lock = &rpc.LockOrder{On: true, Generation: 1, Recipients: people}
	if _, err := vault.New(cfg).Ensure(r, nil); err != nil {
		m.t.Fatal(err)
	}
	if err := os.Remove(m.at.LockKey()); err != nil { // as a reboot does
		m.t.Fatal(err)
	}
	v, ctx := vault.New(cfg), seal.Context{Cluster: r.Cluster, Node: r.Node, Incarnation: 1}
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

// TestEnrollFromWorkstation: a node that fails stops no other, and silence is no success.
func TestEnrollFromWorkstation(t *testing.T) {
	const ssh = `#!/bin/sh
[ "$4" = "rolekey cluster unlock --enroll-tpm" ] || exit 1
case $3 in
root@node1) echo "this machine has no TPM" >&2; exit 1 ;;
root@node2) echo Welcome; echo enrolled ;;
esac
`
	if err := os.WriteFile(filepath.Join(withSSH(t), "ssh"), []byte(ssh), 0o700); err != nil {
		t.Fatal(err)
	}
	m := newMachine(t)
	r := m.run(Cluster, "unlock", "--enroll-tpm", "node1", "node2", "node3")
	if r.code != ExitFailed || r.out != "node2: enrolled\n" || !strings.Contains(r.err, "node1: this machine has no TPM") || !strings.Contains(r.err, "2 of 3 node(s) could not be enrolled") {
		t.Errorf("%+v", r)
	}
	for _, args := range [][]string{{"-"}, {"--sealed", "alice"}, {"node1", "--identity", "x"}, {"node1", "--as", "bob"}} {
		if r := m.run(Cluster, append([]string{"unlock", "--enroll-tpm"}, args...)...); r.code != ExitFailed || !strings.Contains(r.err, "usage: ") {
			t.Errorf("%q: %+v", args, r)
		}
	}
}

// TestLockKeyIsReadWhole: a key is accepted as people copy it from paper, or the error says why not.
func TestLockKeyIsReadWhole(t *testing.T) {
	file, alice := person(t)
	m := newMachine(t)
	m.lockedNode(rpc.LockRecipient{Name: "alice", Key: alice.Text})
	sealed := m.want(Cluster, "unlock", "--sealed", "alice")
	identity, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	ids, err := recipients.Identities(identity, nil)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := recipients.Open([]byte(sealed), ids...)
	if err != nil {
		t.Fatal(err)
	}
	key := string(secret)
	typo := key[:17] + map[bool]string{true: "b", false: "a"}[key[17] == 'a'] + key[18:]
	for in, want := range map[string]string{
		strings.ToUpper(key):                              "",
		key[:40] + "\r\n" + key[40:] + "\r\n":             "",
		key + strings.Repeat("\n", keys.MaxLockKey) + "x": "larger than 4096 bytes",
		key[:len(key)-2]:                                  "too short by 2 character(s)",
		key + "7":                                         "too long by 1 character(s)",
		key[:17] + "u" + key[18:]:                         "character 9 after",
		typo:                                              "the checksum is not",
		sealed:                                            "still encrypted",
		strings.ToLower(string(identity)):                 "it is a private key",
	} {
		var problems strings.Builder
		code := m.runAs(func(a *app) { a.run.In = strings.NewReader(in) }, io.Discard, &problems, Cluster, "unlock", "-")
		if said := problems.String(); (code == ExitOK) != (want == "") || !strings.Contains(said, want) || strings.Contains(said, key[20:30]) {
			t.Errorf("want %q, got %d, %s", want, code, said)
		}
	}
}
