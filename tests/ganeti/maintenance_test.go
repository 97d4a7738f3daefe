package ganeti

import (
	"slices"
	"testing"

	"rolekey/tests/harness/machines"
)

const (
	stopRolekey   = "systemctl stop rolekey-noded rolekey-masterd"
	startRolekey  = "systemctl start rolekey-noded rolekey-masterd"
	listRemaining = "rolekey cluster remaining --on-master"
	oneVoter      = "Rolekey has one voter"
)

// rebootInTurn drains and reboots two nodes. Ganeti's command says the same, whoever copies the change.
func (w *world) rebootInTurn(t *testing.T) {
	w.runWithTimerFirst(t, func() { w.drainWithSuccessor(t, w.Node(3), w.Node(4)) })
	w.rebootNode(t, w.Node(3))
	w.wantSilence(t, "gnt-node modify --drained=no node3")
	w.wantAgreement(t, "node1 node2 node4", 0)

	w.drainWithSuccessor(t, w.Node(4), w.Node(3))
	w.rebootNode(t, w.Node(4))
	w.runWithTimerFirst(t, func() { w.wantSilence(t, "gnt-node modify --drained=no node4") })
	w.wantAgreement(t, firstThree, 0)
}

// drainWithSuccessor drains the third candidate, which Ganeti replaces with the only regular node.
func (w *world) drainWithSuccessor(t *testing.T, m, successor *machines.Machine) {
	t.Helper()
	confirm := "rolekey cluster grants confirm " + FullName(successor)
	held := w.takeAccess(t, m, w.Node(2))
	w.wantTasks(t, "gnt-node modify --drained=yes --auto-promote "+m.Name, confirm, "rolekey cluster secret set")
	held.wantGone(t)

	w.wantOutput(t, 0, confirm+" --on-master")
	w.wantAgreement(t, "node1 node2 "+successor.Name, 0)
}

func (w *world) rebootNode(t *testing.T, m *machines.Machine) {
	t.Helper()
	m.Reboot(t)
	m.Await(t, "ss -Hltn sport 1811 | grep .")
}

// promoteRepairedNode follows "A node fails" of the guide. The node returns as a regular one, and Ganeti promotes it later.
func (w *world) promoteRepairedNode(t *testing.T) {
	const offline, online = "rolekey node modify --offline=yes node3.example.com", "rolekey node modify --offline=no node3.example.com"
	dead := w.Node(3)
	Must(t, dead, "install -m 600 /var/lib/rolekey/ssh/id copy; rm -f /etc/cron.d/ganeti; "+daemonUtil+"stop-all; "+stopRolekey+" ssh")
	w.nodes = slices.Delete(w.nodes, 2, 3)

	w.wantTasks(t, "gnt-node modify --offline=yes --auto-promote node3", offline, "grants confirm node4.example.com")
	w.wantRefusals(t, dead, "copy")
	w.wantOutput(t, 0, offline+" --on-master", online)
	w.confirmGrants(t)
	w.wantLogins(t, "node1 node2 node4")
	w.wantStatuses(t, 3, 3, "node3.example.com: it was not checked")

	w.rebootNode(t, dead)
	w.nodes = slices.Insert(w.nodes, 2, dead)
	w.wantTasks(t, "gnt-node add --readd node3.example.com", online)
	w.wantStatuses(t, 3, 3, "offline in Rolekey, but not in Ganeti", online)
	w.wantOutput(t, 0, online+" --on-master")
	w.wantAgreement(t, "node1 node2 node4", 0)

	w.runWithTimerFirst(t, func() { w.drainWithSuccessor(t, w.Node(4), dead) })
	w.wantSilence(t, "gnt-node modify --drained=no node4")
}

// demoteWithNodeDown: Ganeti's command names the regular node that still accepts the demoted one.
func (w *world) demoteWithNodeDown(t *testing.T) {
	late := w.Node(4)
	w.wantSilence(t, "gnt-node modify --master-capable=no node4") // so that node3 has no successor
	held := w.takeAccess(t, w.Node(3), late)
	Must(t, late, stopRolekey)

	w.runWithTimerFirst(t, func() {
		w.wantOutput(t, 0, "gnt-node modify --drained=yes --auto-promote node3", "node3.example.com is not yet in force on node4.example.com")
	})
	held.useOn(t, late)
	w.wantOutput(t, 3, listRemaining, "node3.example.com", "node4.example.com")
	w.wantStatuses(t, 1, 3, oneVoter, "node4.example.com")

	Must(t, late, startRolekey)
	held.dismissUseOn(t, late)
	w.finishDrain(t, held)
}

// demoteWithVoterDown: the demotion waits for a majority without its node, and is remaining access until then.
func (w *world) demoteWithVoterDown(t *testing.T) {
	const listJobs = "rolekey job list --on-master --no-headers -o id,summary --error"
	const offline = "/usr/sbin/gnt-node modify --offline=yes"
	w.wantSilence(t, "gnt-node modify --master-capable=no node4")
	held := w.takeAccess(t, w.Node(3), w.master)
	Must(t, w.Node(2), stopRolekey)

	w.runWithTimerFirst(t, func() {
		w.wantOutput(t, 0, "gnt-node modify --drained=yes --auto-promote node3", "node3.example.com is not demoted and keeps its access", offline)
	})
	failed := w.wantOutput(t, 0, listJobs)
	w.wantLogins(t, firstThree)
	w.wantOutput(t, 3, listRemaining, "node3.example.com", offline)
	w.wantStatuses(t, 1, 1, "node3.example.com", "but not in Ganeti", offline)
	if got := Must(t, w.master, listJobs); got != failed {
		t.Errorf("failed jobs after further passes: got\n%swant\n%s", got, failed)
	}

	Must(t, w.Node(2), startRolekey)
	w.finishDrain(t, held)
}

// finishDrain waits until the drain of node3 is in force without a further command, and restores the roles.
func (w *world) finishDrain(t *testing.T, held access) {
	t.Helper()
	held.awaitGoneOn(t, w.nodes)
	held.wantGone(t)
	w.wantAgreement(t, "node1 node2", 3, oneVoter)

	w.wantTasks(t, "gnt-node modify --drained=no node3", "grants confirm node3.example.com")
	w.confirmGrants(t)
	w.wantSilence(t, "gnt-node modify --master-capable=yes node4")
	w.wantAgreement(t, firstThree, 0)
}

// demoteWithOwnKey: Ganeti's command warns of a key that root has made on the node, and that no demotion revokes.
func (w *world) demoteWithOwnKey(t *testing.T) {
	const key = "/root/.ssh/id_ed25519"
	w.promoteFourth(t)
	Must(t, w.Node(3), "cat >>.ssh/authorized_keys", Must(t, w.Node(4), "ssh-keygen -q -t ed25519 -N '' -C backups -f "+key+" && cat "+key+".pub"))

	w.runWithTimerFirst(t, func() { w.wantTasks(t, "gnt-node modify -C no node4", key, "node3.example.com") })
	wantLogin(t, w.Node(4), key, w.Node(3))
	w.wantStatuses(t, 3, 3, key)

	Must(t, w.Node(3), "sed -i '/ backups$/d' .ssh/authorized_keys")
	Must(t, w.Node(4), "rm "+key+"*")
	w.wantOutput(t, 0, "rolekey ganeti sync")
	w.wantAgreement(t, firstThree, 0)
}

// releaseAndAdopt: the release says how roles change from then on, and its advice works.
func (w *world) releaseAndAdopt(t *testing.T) {
	const setPool = "rolekey cluster modify --candidate-pool-size=3"
	w.wantOutput(t, 0, release, "roles no longer follow Ganeti", setPool, "in Rolekey: node4.example.com")
	w.wantReleased(t, "carol")

	master := w.findRolekeyMaster(t)
	Must(t, master, setPool)
	master.MustWhenIdle(t, "rolekey cluster status")
	w.wantOutput(t, 1, status, "nothing to compare")

	w.wantOutput(t, 0, w.Adopt())
	w.wantAgreement(t, firstThree, 0)
}
