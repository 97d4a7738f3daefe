package ganeti

import (
	"strings"
	"testing"
)

// replaceCandidate has Ganeti demote node3 and promote node4, while the timer is stopped.
// Nothing runs sync again.
func (w *world) replaceCandidate(t *testing.T) {
	held := w.takeAccess(t, w.Node(3), w.Node(2))
	w.stopTimer(t)
	out := Must(t, w.master, "gnt-node modify -C no --auto-promote node3 2>&1")
	if hasFailedHook(out) {
		t.Errorf("the hook leaves something open:\n%s", out)
	}
	held.wantGone(t)
	w.startTimer(t)
	w.wantCandidates(t, "node1 node2 node4")
	w.confirmGrants(t)
}

// demoteFourth promotes node4, and checks that it has lost all access when demote returns.
func (w *world) demoteFourth(t *testing.T, demote func()) {
	t.Helper()
	w.stopTimer(t)
	w.promoteFourth(t)
	held := w.takeAccess(t, w.Node(4), w.Node(2))
	demote()
	held.wantGone(t)
	w.wantCandidates(t, "node1 node2 node3")
	w.startTimer(t)
}

func (w *world) demoteByCommand(t *testing.T) {
	w.demoteFourth(t, func() { w.modifyNode(t, "-C no node4") })
	w.demoteFourth(t, func() { w.modifyNode(t, "--drained=yes node4") })
	w.modifyNode(t, "--drained=no node4")
}

func (w *world) demoteByRAPI(t *testing.T) {
	const curl = "curl -fsS --insecure -u ops:secret -H 'Content-Type: application/json' https://127.0.0.1:5080/2"
	w.master.Write(t, "/var/lib/ganeti/rapi/users", "ops secret write\n", 0o644)
	Must(t, w.master, "/usr/lib/ganeti/daemon-util stop ganeti-rapi && /usr/lib/ganeti/daemon-util start ganeti-rapi && gnt-cluster redist-conf")
	w.master.Await(t, curl+"/info")
	w.demoteFourth(t, func() {
		job := Must(t, w.master, curl+`/nodes/node4.example.com/role -X PUT -d '"regular"'`)
		Must(t, w.master, "gnt-job watch "+job)
	})
}

// demoteInRolekey: Ganeti cannot undo root's demotion.
func (w *world) demoteInRolekey(t *testing.T) {
	w.promoteFourth(t)
	held := w.takeAccess(t, w.Node(4), w.Node(2))
	wantTexts(t, Must(t, w.master, "rolekey node modify --on-master -C no node4 2>&1"), "Ganeti's master")
	held.wantGone(t)
	w.runWithTimerFirst(t, func() {
		w.wantOutput(t, 0, "gnt-node modify -C no node4 && gnt-node modify -C yes node4", "node4.example.com is not promoted")
	})
	Run(t, w.master, "rolekey ganeti sync")
	w.wantCandidates(t, "node1 node2 node3")
	w.wantAgreement(t, firstThree, 0, "node4.example.com", "cannot serve as Ganeti's master")

	Must(t, w.master, "rolekey node modify --on-master -C yes node4")
	w.wantHealth(t)
	w.modifyNode(t, "-C no node4")
	w.wantCandidates(t, "node1 node2 node3")
}

// repairStaleCertificates: node3 misses a demotion in Ganeti, and still accepts node4's RPC.
func (w *world) repairStaleCertificates(t *testing.T) {
	w.promoteFourth(t)
	w.completeDistribution(t)
	Must(t, w.Node(3), "/usr/lib/ganeti/daemon-util stop ganeti-noded")
	w.modifyNode(t, "-C no node4")
	Must(t, w.Node(3), "/usr/lib/ganeti/daemon-util start ganeti-noded")
	w.Node(3).Await(t, "ss -Hltn sport 1811 | grep .")
	w.wantFailuresShown(t)
	for _, command := range []string{"rolekey ganeti status --json", "rolekey cluster verify --error-codes"} {
		wantFailure(t, w.findRolekeyMaster(t), 1, command, "EGANETICERTS", "node3.example.com", "redist-conf")
	}
	Must(t, w.master, "gnt-cluster redist-conf")
	w.master.Await(t, "rolekey ganeti status")
}

// demoteWithoutMajority: Ganeti's command succeeds with a warning, and the timer does the rest.
func (w *world) demoteWithoutMajority(t *testing.T) {
	w.promoteFourth(t)
	held := w.takeAccess(t, w.Node(4), w.Node(2))
	startVoters := w.stopVoters(t)
	if out := Must(t, w.master, "gnt-node modify -C no node4 2>&1"); !hasFailedHook(out) {
		t.Errorf("Ganeti does not warn:\n%s", out)
	}
	wantLogin(t, w.Node(4), "copy", w.Node(2))
	startVoters()
	held.awaitGoneOn(t, w.nodes)
	held.wantGone(t)
	w.awaitRolekeyMaster(t)
	w.wantCandidates(t, "node1 node2 node3")
}

// failRolekeyOver: roles follow while the masters differ, also if Ganeti demotes Rolekey's master.
func (w *world) failRolekeyOver(t *testing.T) {
	w.moveRolekeyMaster(t, "node3")
	w.demoteFourth(t, func() { w.modifyNode(t, "-C no node4") })
	w.wantHealth(t)
	w.demoteFourth(t, func() {
		w.moveRolekeyMaster(t, "node4")
		w.modifyNode(t, "-C no node4")
	})
}

// moveRolekeyMaster makes the node named to Rolekey's master. That node may have the role already,
// because any voter can win the election after an earlier step has stopped the majority.
func (w *world) moveRolekeyMaster(t *testing.T, to string) {
	t.Helper()
	if master := w.findRolekeyMaster(t); master.Name != to {
		Must(t, master, "rolekey cluster master-failover --to "+to+".example.com")
	}
	if got := Must(t, w.master, "rolekey cluster getmaster"); !strings.HasPrefix(got, to) {
		t.Fatalf("Rolekey's master is %s", got)
	}
}

// showNoded prints the ID and the control group of Ganeti's node daemon, and fails if that does not run.
const showNoded = "p=$(cat /run/ganeti/ganeti-noded.pid) && echo $p && cat /proc/$p/cgroup"

// failGanetiOver: the new master demotes the former one. The daemons that the former one has started
// over ssh keep running, and are no finding.
func (w *world) failGanetiOver(t *testing.T) {
	Must(t, w.master, "gnt-cluster renew-crypto -f --new-node-certificates")
	daemon := Must(t, w.Node(2), showNoded)
	wantTexts(t, daemon, "/session-")
	w.promoteFourth(t)
	w.master = w.Node(3)
	Must(t, w.master, "gnt-cluster master-failover")
	w.wantHealth(t)
	held := w.takeAccess(t, w.Node(1), w.Node(2))
	w.modifyNode(t, "-C no node1")
	held.wantGone(t)
	w.wantCandidates(t, "node2 node3 node4")
	w.wantHealth(t)
	if now := Must(t, w.Node(2), showNoded); now != daemon {
		t.Errorf("Ganeti's node daemon was\n%sand is\n%s", daemon, now)
	}

	w.promote(t, w.Node(1))
	w.completeDistribution(t)
	w.master = w.Node(1)
	Must(t, w.master, "gnt-cluster master-failover")
	w.modifyNode(t, "-C no node4")
	w.wantCandidates(t, "node1 node2 node3")
}

// reboot restarts Ganeti's master and a regular node. Hook and timer work afterwards, with different masters.
func (w *world) reboot(t *testing.T) {
	w.Node(4).Reboot(t)
	w.master.Reboot(t)
	w.master.Await(t, "systemctl is-active rolekey-ganeti.timer && gnt-cluster master-ping")
	w.awaitRolekeyMaster(t)
	if w.findRolekeyMaster(t) == w.master {
		w.moveRolekeyMaster(t, "node2")
	}
	w.wantHealth(t)
	w.demoteFourth(t, func() { w.modifyNode(t, "-C no node4") })
}
