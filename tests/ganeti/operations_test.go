package ganeti

import (
	"slices"
	"strings"
	"testing"

	"rolekey/tests/harness/machines"
)

// reachWrongMachine has Ganeti run a command on node4, while node3 answers at that node's address.
func (w *world) reachWrongMachine(t *testing.T) string {
	t.Helper()
	wrong := Must(t, w.Node(3), "ip address add 192.0.2.14/32 dev lo && ip link show eth0 | grep -oP 'link/ether \\K[^ ]+'")
	Must(t, w.master, "ip neighbour replace 192.0.2.14 dev eth0 lladdr "+wrong)
	out := Run(t, w.master, `gnt-cluster command -n node4.example.com 'echo reached $(hostname)' 2>&1`).Stdout
	Must(t, w.Node(3), "ip address delete 192.0.2.14/32 dev lo")
	for _, m := range w.nodes {
		Must(t, m, "ip neighbour flush dev eth0 nud all")
	}
	return out
}

func (w *world) refuseWrongMachine(t *testing.T) {
	if out := w.reachWrongMachine(t); strings.Contains(out, "reached node") || !strings.Contains(out, "return code = 255") {
		t.Errorf("Ganeti's ssh does not refuse node3 as node4:\n%s", out)
	}
}

// openConsole does what gnt-instance console does for Xen and KVM. The fake hypervisor has no console.
const openConsole = `
import sys
sys.path.insert(0, "/etc/ganeti/share")
from ganeti import objects
from ganeti.client import gnt_instance
console = objects.InstanceConsole(instance="web", kind="ssh", host="node2.example.com", port=22, user="root", command="echo console of $(hostname)")
gnt_instance._DoConsole(console, False, "` + Name + `")
`

func (w *world) reachNodes(t *testing.T) {
	Must(t, w.master, "echo copied >/root/note && gnt-cluster copyfile /root/note")
	out := Must(t, w.master, `gnt-cluster command 'echo $(cat /root/note) to $(hostname)'`)
	for _, m := range w.nodes {
		wantTexts(t, out, "copied to "+m.Name)
	}
	wantTexts(t, Must(t, w.master, "python3 -", openConsole), "console of node2")
}

// moveInstance uses a second instance, because these commands stop it.
func (w *world) moveInstance(t *testing.T) {
	const name = "mobile.example.com"
	Must(t, w.master, AddInstance(name, "192.0.2.101"))
	for i, verb := range []string{"migrate", "failover", "move"} {
		to := w.Node([]int{3, 4, 1}[i])
		Must(t, w.master, "gnt-instance "+verb+" -f -n "+to.Name+" "+name)
		Must(t, to, "test -e /run/ganeti/fake-hypervisor/"+name)
	}
	Must(t, w.master, "gnt-instance remove -f "+name)
}

func (w *world) renewCrypto(t *testing.T) {
	const certificates = "sha256sum /var/lib/ganeti/{client,server}.pem"
	before := Must(t, w.Node(4), certificates)
	Must(t, w.master, "gnt-cluster renew-crypto -f --new-node-certificates")
	Must(t, w.master, "gnt-cluster renew-crypto -f --new-cluster-certificate")
	for line := range strings.Lines(Must(t, w.Node(4), certificates)) {
		if strings.Contains(before, line) {
			t.Errorf("not renewed: %s", line)
		}
	}
	keys := w.hashFiles(t, "/root/.ssh/id_*")
	Must(t, w.master, "gnt-cluster renew-crypto -f --new-ssh-keys --no-ssh-key-check")
	if w.hashFiles(t, "/root/.ssh/id_*") != keys {
		t.Error("Ganeti has made SSH keys")
	}
}

// readdNode checks host keys strictly, as Ganeti does by default.
func (w *world) readdNode(t *testing.T) {
	w.demoteFourth(t, func() { w.modifyNode(t, "--offline=yes node4") })
	Must(t, w.master, "gnt-node add --readd node4.example.com")
	w.wantCandidates(t, "node1 node2 node3")
}

// upgrade goes through all steps of an upgrade of Ganeti, to the version that runs.
func (w *world) upgrade(t *testing.T) {
	Must(t, w.master, "gnt-cluster upgrade --to $(basename $(readlink /etc/ganeti/share))")
	w.wantFlag(t, false)
}

// addNode: Ganeti reaches a machine only after root has admitted it to Rolekey.
func (w *world) addNode(t *testing.T) {
	fresh := w.Node(5)
	wantFailure(t, w.master, 1, "gnt-node add node5.example.com")
	Must(t, fresh, "noded join -", Must(t, w.master, "rolekey node add --on-master node5.example.com"))
	w.master.Await(t, "grep node5.example.com "+pinFile)
	Must(t, w.master, "gnt-node add node5.example.com")
	w.nodes = append(w.nodes, fresh)
	w.promote(t, fresh)
	w.wantCandidates(t, "node1 node2 node3 node5")
	w.master.Await(t, "rolekey ganeti status") // the timer sets the new node up
}

// removeNode: the node loses its access at once, and its membership when root says so.
func (w *world) removeNode(t *testing.T) {
	gone := w.Node(3)
	held := w.takeAccess(t, gone, w.Node(2))
	w.stopTimer(t)
	Must(t, w.master, "gnt-node remove node3")
	held.wantGone(t)
	w.startTimer(t)
	w.nodes = slices.DeleteFunc(w.nodes, func(m *machines.Machine) bool { return m == gone })
	w.wantCandidates(t, "node1 node2 node5")
	w.wantFailuresShown(t)
	wantFailure(t, w.findRolekeyMaster(t), 1, "rolekey cluster verify --error-codes", "EGANETIREMOVED", "rolekey node remove node3.example.com")
	Must(t, w.master, "rolekey node remove --on-master node3.example.com")
	Must(t, gone, "noded leave --yes")
}
