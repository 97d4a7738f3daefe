package runbooks

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// keypair makes an SSH key, and brings the public half to root's home on the master.
func (w *world) keypair(name string) (private, public string) {
	w.T.Helper()
	private = filepath.Join(w.T.TempDir(), name)
	w.Check(kit.NewSSHKey(private))
	text, err := os.ReadFile(private)
	w.Check(err)
	key, err := ssh.ParsePrivateKey(text)
	w.Check(err)
	master, err := w.Node(w.Ctx, "node1")
	w.Check(err)
	public = filepath.Join(master.Root, "root", name+".pub")
	w.Check(os.WriteFile(public, ssh.MarshalAuthorizedKey(key.PublicKey()), 0o600))
	return private, public
}

// hire makes somebody an administrator.
func (w *world) hire(name string) (private string) {
	w.T.Helper()
	private, public := w.keypair(name)
	w.WantExit(0, w.findMasterByCommand(), "gnt-cluster", "admin", "add", name, "--ssh-key", public, "--recipient", "@"+public)
	return private
}

// opens checks which nodes a key opens from node4, which is no candidate and has no other.
func (w *world) opens(private string, want bool) {
	w.T.Helper()
	from, err := w.Node(w.Ctx, "node4")
	w.Check(err)
	others, err := w.Others(w.Ctx, from.Name)
	w.Check(err)
	for _, n := range others {
		err := w.LoginWith(w.Ctx, private, from, n)
		if !want {
			err = kit.ShutOut(err)
		}
		if err != nil {
			w.T.Errorf("login to %s: %v", n.Name, err)
		}
	}
}

func TestPeople(t *testing.T) {
	w := startManaged(t, lab.Config{Nodes: 4, CandidatePoolSize: 3})
	bob := w.hire("bob")
	w.opens(bob, true)
	alice, _ := w.keypair("alice")
	w.moved = []string{"cluster.example.com", lab.ClusterName}
	w.follow("people join and leave")
	w.opens(alice, true)
	w.opens(bob, false)
	w.runShell("node1", `cd; test -s "$(grep -om1 '[^/]*[.]known_hosts' *.conf | head -1)"`)

	// alice has the last recipient key, which does not open a recovery key.
	r := w.expect(0, "backups need --recipient", "node1", "gnt-cluster", "admin", "remove", "alice")
	if said := r.Stdout + r.Stderr; strings.Contains(said, "recovery-key new") {
		t.Errorf("got %s, want no advice to replace the recovery key", said)
	}
	w.opens(alice, false)
	w.runShell("node1", "gnt-cluster backup ~/cluster.backup --recipient ~/emergency.pub")
	w.healthy(4)
}

func TestStolenKey(t *testing.T) {
	w := startManaged(t, lab.Config{Nodes: 4, CandidatePoolSize: 3})
	bob := w.hire("bob")
	in := w.breakIn()
	w.appendKey(w.FindNode("node3"), "bob")
	w.opens(bob, true)
	w.follow("somebody left with a key")
	in.shutOut("somebody left with a key")
	w.opens(bob, false)
	w.healthy(4)
	in.check(false)
}

// TestLockedDisks: after a power loss one administrator unlocks all candidates, with the SSH
// key by which root's account opens.
func TestLockedDisks(t *testing.T) {
	w := startManaged(t, lab.Config{Nodes: 4, CandidatePoolSize: 3})
	desk, err := w.Node(w.Ctx, "node4")
	w.Check(err)
	if desk.User != "root" {
		t.Skip("SKIP: gnt-cluster unlock logs in as root")
	}
	alice := w.hire("alice")
	text, err := os.ReadFile(alice)
	w.Check(err)
	w.Check(os.WriteFile(filepath.Join(desk.Root, "root/.ssh/id_ed25519"), text, 0o600))
	w.desk = desk.Name
	w.WantExit(0, "node1", "gnt-cluster", "modify", "--autolock=yes", "--identity", alice)
	nodes, err := w.Nodes(w.Ctx)
	w.Check(err)
	for _, n := range nodes {
		w.cutPower(n.Name)
	}
	for _, n := range nodes {
		w.Check(w.Start(w.Ctx, n.Name))
	}
	w.follow("locked disks after a power loss")
	w.healthy(4)
}
