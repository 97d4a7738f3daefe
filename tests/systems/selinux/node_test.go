package selinux

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"rolekey/rpc"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/qemu"
)

// node is the only node of a cluster, whose administrator alice has her key in /root/alice.
type node struct{ *qemu.Machine }

// loginAsAlice succeeds if sshd accepts her key.
const loginAsAlice = "ssh -F none -i /root/alice -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null root@10.0.2.15"

func startNode(t *testing.T, o qemu.Options) node {
	t.Helper()
	n := node{qemu.Start(t, o)}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("denials:\n%s", n.ReadDenials())
		}
	})
	t.Log(n.Install(t, machines.Deb(t)))
	n.Must(t, "ssh-keygen -q -t ed25519 -N '' -f alice")
	n.change(t, "gnt-cluster init cluster.example.com --no-recovery-key")
	n.change(t, "gnt-cluster admin add alice --ssh-key alice.pub")
	return n
}

// change runs a command that changes the cluster. The slow node may follow only after it has ended.
func (n node) change(t *testing.T, command string, input ...string) {
	t.Helper()
	if r := n.Try(t, command, input...); r.Code != 0 && r.Code != 3 {
		t.Fatalf("# %s\nexit code %d\n%s%s", command, r.Code, r.Stdout, r.Stderr)
	}
}

// applyGrant gives the node a certificate for a server, and waits for its files.
func (n node) applyGrant(t *testing.T, name, settings string) {
	t.Helper()
	n.Must(t, "test -e grants.toml || echo '[authority.services]' >grants.toml; cat >>grants.toml",
		"[grant."+name+"]\nto = ['all']\ncertificate = 'services'\nuse = ['server']\n"+settings)
	n.change(t, "gnt-cluster grants apply grants.toml")
	n.Await(t, "test -e /var/lib/rolekey/grants/"+name+"/key.pem")
}

func (n node) expectType(t *testing.T, want string, paths ...string) {
	t.Helper()
	for line := range strings.Lines(n.Must(t, "stat -c '%C %n' "+strings.Join(paths, " "))) {
		if !strings.Contains(line, ":"+want+":") {
			t.Errorf("want the type %s: %s", want, line)
		}
	}
}

// checkLabels returns what `noded check` finds about SELinux.
func (n node) checkLabels(t *testing.T) (found []rpc.CheckFinding) {
	t.Helper()
	r := n.Try(t, "noded check --json")
	var reply rpc.CheckReply
	if err := json.Unmarshal([]byte(r.Stdout), &reply); err != nil {
		t.Fatalf("noded check: %v\n%s%s", err, r.Stdout, r.Stderr)
	}
	for _, o := range append(reply.Skipped, reply.Unchecked...) {
		if o.Check == rpc.CheckSELinux {
			t.Fatalf("noded check leaves the labels out: %s", o.Reason)
		}
	}
	for _, f := range reply.Findings {
		if f.Check == rpc.CheckSELinux {
			found = append(found, f)
		}
	}
	return found
}

func (n node) expectNoFinding(t *testing.T) {
	t.Helper()
	if found := n.checkLabels(t); len(found) > 0 {
		t.Fatalf("noded check finds %+v", found)
	}
}

// followRemedy expects one error with this text, and runs its remedy as printed.
func (n node) followRemedy(t *testing.T, text string) {
	t.Helper()
	found := n.checkLabels(t)
	if len(found) != 1 || found[0].Severity != rpc.CheckError || !strings.Contains(found[0].Text, text) {
		t.Fatalf("noded check finds %+v, want the error %q", found, text)
	}
	n.Must(t, found[0].Remedy)
	n.expectNoFinding(t)
}

// readBlock returns the file that a section of the documentation shows.
func readBlock(t *testing.T, page, section, language string) string {
	t.Helper()
	text, err := kit.Block(readPage(t, page), section, language)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// runFromPage runs the commands of a section of docs/selinux.rst.
func (n node) runFromPage(t *testing.T, section string) {
	t.Helper()
	steps, err := kit.Commands(readPage(t, "selinux.rst"), section)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range steps {
		n.Must(t, s.Command)
	}
}

func readPage(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
