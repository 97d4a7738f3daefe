package cli

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// foundCluster is a master whose two nodes have keys in lines of others.
func foundCluster(t *testing.T) *machine {
	m := master(t, 2)
	m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	bob := state.Admin{Name: "bob", SSH: []cluster.SSHKey{statetest.SSHKey(1, "bob")}}
	m.b.Do(state.KindAdmin, state.AdminChange{Name: "bob", Set: &bob})
	key := func(use, comment string, line int, options ...string) rpc.RootKey {
		return rpc.RootKey{Key: statetest.SSHKey(1, use), File: "/root/.ssh/authorized_keys", Line: line, Comment: comment, Options: options}
	}
	m.b.Found = map[cluster.NodeID]rpc.RootKeysReply{
		statetest.ID(1): {Keys: []rpc.RootKey{key("alice", "alice@laptop", 3), key("bob", "bob", 4), key("backup", "root@backup", 5, "command")}},
		statetest.ID(2): {Keys: []rpc.RootKey{key("alice", "alice@laptop", 3), key("alice2", "alice@home", 7, "from"), key("bob2", "bob@home", 8)}},
	}
	return m
}

func TestAdminFound(t *testing.T) {
	m := foundCluster(t)
	text := func(use string) string {
		return "ssh-ed25519 " + base64.StdEncoding.EncodeToString(statetest.SSHKey(1, use).Blob)
	}
	out := m.want(Cluster, "admin", "found")
	for _, want := range []string{
		"/root/.ssh/authorized_keys:3 on node1.lab.test, node2.lab.test\n",
		"/root/.ssh/authorized_keys:7 (from) on node2.lab.test\n",
		"Whose: bob, an administrator",
		"cannot be: it may only run one command",
		"\nprintf '%s\\n' '" + text("alice2") + "' '" + text("alice") + "' | gnt-cluster admin add alice --ssh-key -\n",
		"\nprintf '%s\\n' '" + text("bob2") + "' | gnt-cluster admin modify bob --add-ssh-key -\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	if n := strings.Count(out, "gnt-cluster admin"); n != 2 {
		t.Errorf("%d commands:\n%s", n, out)
	}
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	public, err := ssh.NewPublicKey(private.Public())
	if err != nil {
		t.Fatal(err)
	}
	weak := sshkeys.KeyOf(public)
	m.b.Found[statetest.ID(2)] = rpc.RootKeysReply{Keys: []rpc.RootKey{{Key: weak, File: "/root/.ssh/authorized_keys", Line: 1, Comment: "carol"}}}
	if out := m.want(Cluster, "admin", "found"); strings.Contains(out, "admin add carol") || !strings.Contains(out, "cannot be: ssh-rsa key of 2048 bits") {
		t.Errorf("a weak key:\n%s", out)
	}
	delete(m.b.Found, statetest.ID(2))
	r := m.run(Cluster, "admin", "found", "--json")
	if r.code != ExitPending || !strings.Contains(r.err, "node2.lab.test: keys may be missing\n  - the node does not answer") || !strings.Contains(r.out, `"node": "node2.lab.test"`) {
		t.Errorf("a silent node: %+v", r)
	}
}

// TestAdminFoundCommandsAreSafe: what a node reports stays text in the shell.
func TestAdminFoundCommandsAreSafe(t *testing.T) {
	m := foundCluster(t)
	r, err := exec.Command("sh", "-c", "printf '%s\\n' "+safetext.QuoteWordAlways("a'b$(echo c)")).Output()
	if err != nil || string(r) != "a'b$(echo c)\n" {
		t.Errorf("%q, %v", r, err)
	}
	evil := slices.Clone(m.b.Found[statetest.ID(1)].Keys)
	evil[0].Comment, evil[0].File = "x\n- Key: y\x1b[2J", "/root/\x1b]0;a\nb"
	m.b.Found[statetest.ID(1)] = rpc.RootKeysReply{Keys: evil}
	if out := m.want(Cluster, "admin", "found"); strings.Contains(out, "\x1b") || strings.Contains(out, "\n- Key: y") || strings.Contains(out, "\nb:") {
		t.Errorf("%q", out)
	}
}

// TestAdminFoundOffersOnlyPeople: no command adds the emergency key, or a key from a line that
// Rolekey once wrote.
func TestAdminFoundOffersOnlyPeople(t *testing.T) {
	m := foundCluster(t)
	var keys []rpc.RootKey
	for i, comment := range []string{"emergency", "Emergency key 2026", "rolekey:person:a", sshkeys.Comment(statetest.ID(9))} {
		keys = append(keys, rpc.RootKey{Key: statetest.SSHKey(1, comment), File: "/root/.ssh/authorized_keys", Line: i + 1, Comment: comment})
	}
	m.b.Found = map[cluster.NodeID]rpc.RootKeysReply{statetest.ID(1): {Keys: keys}, statetest.ID(2): {}}
	if out := m.want(Cluster, "admin", "found"); strings.Contains(out, "gnt-cluster admin") || strings.Count(out, "Key: ") != len(keys) {
		t.Errorf("got\n%s", out)
	}
}

// TestAdminFoundNamesOtherSources: a command of the site is named once, and is no failure.
func TestAdminFoundNamesOtherSources(t *testing.T) {
	m := foundCluster(t)
	reply := rpc.RootKeysReply{Sources: []string{"sshd asks LDAP"}}
	m.b.Found = map[cluster.NodeID]rpc.RootKeysReply{statetest.ID(1): reply, statetest.ID(2): reply}
	if out := m.want(Cluster, "admin", "found"); !strings.HasPrefix(out, "On node1.lab.test, node2.lab.test, sshd asks LDAP.") {
		t.Errorf("got\n%s", out)
	}
}

// TestAdminFoundGivesNothingBack: no command adds a revoked key or a removed person, and none
// removes an administrator who has only lost a key.
func TestAdminFoundGivesNothingBack(t *testing.T) {
	m := foundCluster(t)
	give := func(name, use string) {
		m.b.Do(state.KindAdmin, state.AdminChange{Name: name, Set: &state.Admin{Name: name, SSH: []cluster.SSHKey{statetest.SSHKey(1, use)}}})
	}
	give("eve", "eve")
	m.b.Do(state.KindAdmin, state.AdminChange{Name: "eve"})
	give("carol", "stolen")
	give("carol", "carol")
	for _, c := range []struct{ use, comment, whose, disable string }{
		{"eve", "eve@laptop", "eve, who is REMOVED; the key was revoked at 2", "gnt-cluster admin remove eve --unmanaged-too"},
		{"eve", "bob@laptop", "eve, who is REMOVED", "gnt-cluster admin remove eve --unmanaged-too"},
		{"stolen", "carol", "carol, an administrator; the key was REVOKED at 2", "gnt-cluster admin modify carol --unmanaged-too"},
		{"unknown", "Eve@home", "by its comment eve, who was REMOVED at 2", "if it is that person's key"},
	} {
		key := rpc.RootKey{Key: statetest.SSHKey(1, c.use), File: "/root/.ssh/authorized_keys", Line: 1, Comment: c.comment}
		m.b.Found = map[cluster.NodeID]rpc.RootKeysReply{statetest.ID(1): {Keys: []rpc.RootKey{key}}, statetest.ID(2): {}}
		out := m.want(Cluster, "admin", "found")
		if !strings.Contains(out, "Whose: "+c.whose) || !strings.Contains(out, "Disable: "+c.disable) || strings.Contains(out, "ssh-key -") {
			t.Errorf("%s:\n%s", c.comment, out)
		}
	}
}

func TestAdminFoundJudgesOptions(t *testing.T) {
	m := foundCluster(t)
	refusing := func(use string, first bool) rpc.RootKey {
		return rpc.RootKey{Key: statetest.SSHKey(1, use), File: "/k", Line: 1, Comment: use + "@desk", Options: []string{"restrict", "command"}, Refuses: true, First: first}
	}
	m.b.Found[statetest.ID(1)] = rpc.RootKeysReply{Keys: []rpc.RootKey{refusing("bob", true), refusing("carol", false), refusing("Bob", false)}}
	m.b.Found[statetest.ID(2)] = rpc.RootKeysReply{}
	out := m.want(Cluster, "admin", "found")
	for _, want := range []string{"bob, an administrator, who gets no shell", "the lines give no access", "admin add carol ", "admin modify bob "} {
		if !strings.Contains(out, want) || strings.Contains(out, "cannot be") {
			t.Errorf("want %q in\n%s", want, out)
		}
	}
}
