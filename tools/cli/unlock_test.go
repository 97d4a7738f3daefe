package cli

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/rpc"
	"rolekey/seal"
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
"rolekey cluster unlock --sealed '*'") echo "Welcome"; cat "$DIR/$node" ;;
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
