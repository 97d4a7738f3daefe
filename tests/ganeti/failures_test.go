package ganeti

import (
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/scenario"
	"rolekey/tests/harness/suite"
)

const (
	addHookDir  = "/etc/ganeti/hooks/node-add-post.d"
	daemonUtil  = "/usr/lib/ganeti/daemon-util "
	acceptOlder = "rolekey ganeti sync --accept-older"
	secondVotes = "rolekey node list --on-master --no-headers -o name -F voter | grep node2"
)

// TestFailures: Ganeti's commands say what root must do in Rolekey, and that advice works.
func TestFailures(t *testing.T) {
	suite.Require(t, suite.Systems)
	c := Start(t, Spec{System: machines.Debian12, Nodes: 4})
	w := &world{Cluster: c, master: c.Node(1), nodes: c.Machines[:4]}
	Must(t, w.master, w.Adopt())
	w.grantSecret(t)
	t.Run("new hook", w.completeHooks)
	t.Run("older configuration", w.failOverToOlder)
	t.Run("drain", w.drainCandidate)
	t.Run("dead node", w.repairDeadNode)
	t.Run("release", func(t *testing.T) {
		w.wantOutput(t, 0, release)
		for _, m := range w.nodes {
			Must(t, m, "test ! -e "+addHookDir+"/50-rolekey")
		}
	})
}

// completeHooks begins with the hooks that release 0.4.0 installs.
func (w *world) completeHooks(t *testing.T) {
	Must(t, w.Node(3), "rm -r "+addHookDir)
	w.wantOutput(t, 0, status)
	w.Node(3).Await(t, runTimer+" && cmp "+addHookDir+"/50-rolekey /etc/ganeti/hooks/node-modify-post.d/50-rolekey")
}

// failOverToOlder: node3 misses that node4 has replaced node2, and becomes Ganeti's master.
func (w *world) failOverToOlder(t *testing.T) {
	Must(t, w.Node(3), "rm -f /etc/cron.d/ganeti; "+daemonUtil+"stop-all")
	Must(t, w.master, "for tag in a b c d; do gnt-cluster add-tags $tag; done")
	w.modifyNode(t, "-C no --auto-promote node2")
	Must(t, w.Node(3), daemonUtil+"start-all")
	w.Node(3).Await(t, "ss -Hltn sport 1811 | grep .")
	Must(t, w.Node(3), "gnt-cluster master-failover")
	w.master = w.Node(3)
	Must(t, w.Node(1), "install -m 600 /var/lib/rolekey/ssh/id copy")

	const onlyDemotions = "copies only its demotions"
	w.wantOutput(t, 0, "gnt-node modify -C no --auto-promote node1", onlyDemotions, acceptOlder)
	scenario.WantRefusal(t, w.Node(1), onlyKey+"copy node3")

	// The serial number catches up, and node2 is still a candidate in this configuration.
	Must(t, w.master, "for tag in a b c d e f g h i j k l; do gnt-cluster add-tags $tag; done")
	w.wantOutput(t, 3, "rolekey ganeti sync", onlyDemotions, "node2.example.com is not promoted")
	wantTexts(t, Run(t, w.master, "rolekey cluster status --on-master").Stdout, onlyDemotions, acceptOlder)
	w.wantCandidates(t, "node3")

	w.wantOutput(t, 3, acceptOlder, "Accepted Ganeti's older configuration", "rolekey node promote node2.example.com")
	w.wantCandidates(t, "node3")
	w.wantOutput(t, 0, "rolekey node promote node4.example.com --on-master")
	w.wantOutput(t, 0, "rolekey node promote node2.example.com --on-master")
	w.master.Await(t, secondVotes)
	w.wantOutput(t, 0, status)
}

func (w *world) drainCandidate(t *testing.T) {
	Must(t, w.master, "rolekey cluster --on-master grants apply /dev/stdin", `
[authority.web]
renew = "manual"
[grant.web]
to = ["all"]
certificate = "web"
[grant.token]
to = ["role:candidate"]
secret = "token"
`)
	w.wantOutput(t, 0, "gnt-node modify --master-capable=no node1") // so that node2 gets its role back
	w.wantOutput(t, 0, "gnt-node modify --drained=yes --auto-promote node2", "rolekey cluster renew-crypto", "--step", "rolekey cluster secret set")
	w.wantOutput(t, 0, "gnt-node modify --drained=no node2", "rolekey cluster grants confirm node2.example.com")
	w.confirmGrants(t)
	w.Node(2).Await(t, "test -e "+grantDir)
}

// repairDeadNode follows "A node fails" of the guide.
func (w *world) repairDeadNode(t *testing.T) {
	const offline, online = "rolekey node modify --offline=yes node2.example.com", "rolekey node modify --offline=no node2.example.com"
	dead := w.Node(2)
	Must(t, dead, daemonUtil+"stop-all; systemctl stop rolekey-masterd rolekey-noded")
	w.wantOutput(t, 0, "gnt-node modify --offline=yes --auto-promote node2", offline)
	w.wantOutput(t, 0, offline+" --on-master")
	Must(t, dead, "systemctl start rolekey-noded rolekey-masterd; "+daemonUtil+"start-all")
	w.wantOutput(t, 0, "gnt-node add --readd node2.example.com", "still offline in Rolekey", online)
	w.wantFailuresShown(t)
	dead.Await(t, "{ "+status+" 2>&1 || true; } | tee /dev/stderr | grep 'demoted or offline in Rolekey'")
	w.wantOutput(t, 0, online+" --on-master")
	w.master.Await(t, secondVotes)
	w.confirmGrants(t)
	dead.Await(t, "test -e "+grantDir)
	w.wantOutput(t, 0, status)
}
