package ganeti

import (
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

// TestRecovery: Ganeti's keys are no emergency keys, Ganeti's roles decide who returns after a recovery,
// and a restored configuration of Ganeti promotes nobody.
func TestRecovery(t *testing.T) {
	suite.Require(t, suite.Systems)
	c := Start(t, Spec{System: machines.Debian13, Nodes: 3})
	w := &world{Cluster: c, master: c.Node(1), nodes: c.Machines[:3]}
	t.Run("machine keys", w.countNoMachineKeys)
	Must(t, w.master, w.Adopt())
	t.Run("recover", w.recoverBesideGaneti)
	t.Run("restored configuration", w.restoreConfiguration)
}

// countNoMachineKeys takes the emergency key from node2, which then has only Ganeti's keys and alice's.
func (w *world) countNoMachineKeys(t *testing.T) {
	Must(t, w.master, w.Adopt()+" --people-only")
	alice := Must(t, w.master, "ssh-keygen -q -t ed25519 -N '' -C alice@laptop -f alice && cat alice.pub")
	Must(t, w.master, "rolekey cluster admin add alice --ssh-key -", alice)

	key := "$(ssh-keygen -y -f " + AdminKey + " | cut -d ' ' -f 2)"
	Must(t, w.Node(2), `grep -vF "`+key+`" .ssh/authorized_keys >others && cat others >.ssh/authorized_keys`)
	w.master.Await(t, "{ rolekey cluster verify; rolekey cluster status; } 2>&1 | grep 'Emergency key:.*missing.*node2'")
	Must(t, w.Node(2), "ssh-keygen -y -f "+AdminKey+" >>.ssh/authorized_keys")
}

// recoverBesideGaneti recovers Rolekey on node2. Ganeti's master node1 gets its role back without a sync,
// and node3 only with one.
func (w *world) recoverBesideGaneti(t *testing.T) {
	const daemons, timer = " rolekey-masterd rolekey-noded", " rolekey-ganeti.timer rolekey-ganeti.path rolekey-ganeti.service"
	survivor, lost := w.Node(2), []*machines.Machine{w.Node(1), w.Node(3)}
	Must(t, survivor, "base64 -d >recovery.age", Must(t, w.master, "base64 /var/lib/rolekey/recovery-*.age"))
	Must(t, survivor, "cat >identity", Must(t, w.master, "cat "+Recovery))
	for _, m := range w.nodes {
		Must(t, m, "systemctl stop"+timer)
	}
	for _, m := range lost {
		Must(t, m, "systemctl stop"+daemons)
	}

	survivor.Await(t, "rolekey cluster recover --recovery-key recovery.age --identity identity --yes-do-it")
	for _, m := range lost {
		Must(t, m, "systemctl start"+daemons)
	}
	w.master.Await(t, "ssh -o BatchMode=yes node2.example.com true")
	survivor.Await(t, "rolekey node list --no-headers -o name,health | grep 'node3.*was-candidate'")
	w.wantCandidates(t, "node1 node2")

	Run(t, w.master, "rolekey ganeti sync")
	w.Node(3).Await(t, "ssh -o BatchMode=yes node2.example.com true")
	w.wantCandidates(t, "node1 node2 node3")
}

// restoreConfiguration brings back the configuration from before a demotion of node3. Its serial number
// catches up before any sync runs.
func (w *world) restoreConfiguration(t *testing.T) {
	const config = "/var/lib/ganeti/config.data"
	Must(t, w.master, "gnt-cluster modify -C 2 && cp -p "+config+" backup")
	Must(t, w.master, "gnt-node modify -C no node3")
	w.wantCandidates(t, "node1 node2")

	Must(t, w.master, daemonUtil+`stop-all
python3 -c 'import json, sys; c = json.load(sys.stdin); c["serial_no"] += 50; json.dump(c, sys.stdout)' <backup >`+config)
	w.wantOutput(t, 3, "rolekey ganeti sync", "copies only its demotions", "node3.example.com is not promoted", acceptOlder)
	w.wantCandidates(t, "node1 node2")
	if r := Run(t, w.Node(3), "ssh -o BatchMode=yes node2.example.com true"); r.Code == 0 {
		t.Error("the demoted node logs in")
	}
	w.wantOutput(t, 3, acceptOlder, "Accepted Ganeti's older configuration", "rolekey node promote node3.example.com")
}
