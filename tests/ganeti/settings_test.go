package ganeti

import (
	"testing"

	"rolekey/tests/harness/scenario"
)

func (w *world) refuseSettings(t *testing.T) {
	Must(t, w.master, "ssh-keygen -q -t ed25519 -N '' -f dana")
	for _, command := range []string{
		"modify --ssh-reach=master", "modify --ssh-reach=none", "modify --ssh-setup=no", "modify --failover-by=master",
		"modify --candidate-pool-size=4", "modify --master-netdev=eth0 --master-ip=192.0.2.9/24",
		"admin add dana --ssh-key dana.pub --on node:node4.example.com",
	} {
		wantFailure(t, w.master, 1, "rolekey cluster "+command, "Ganeti")
	}
}

func (w *world) authorizeByCommand(t *testing.T) {
	Must(t, w.master, "rolekey cluster modify --ssh-authorize=command")
	w.demoteFourth(t, func() { w.modifyNode(t, "-C no node4") })
}

// keepKeysInAgent: Ganeti's daemons reach the agent although their environment does not name it.
// There is no file to copy, so the session uses the agent.
func (w *world) keepKeysInAgent(t *testing.T) {
	Must(t, w.master, "rolekey cluster modify --ssh-key-storage=agent && test ! -e /var/lib/rolekey/ssh/id")
	w.wantClusterName(t)
	w.demoteWithSession(t)
}

func (w *world) demoteWithSession(t *testing.T) {
	t.Helper()
	w.promoteFourth(t)
	scenario.OpenSession(t, w.Node(4), "held", "node2.example.com")
	w.modifyNode(t, "-C no node4")
	Must(t, w.Node(2), sessionGone)
	scenario.WantRefusal(t, w.Node(4), "node2.example.com")
	w.Node(4).Await(t, "! systemctl is-active held")
}

// lockCandidates: after a reboot, Ganeti's ssh works on a candidate once a person has unlocked it.
func (w *world) lockCandidates(t *testing.T) {
	Must(t, w.master, "rolekey cluster admin add alice --recipient "+w.Recipient)
	Must(t, w.master, "rolekey cluster modify --autolock=yes --identity "+Recovery)
	w.demoteWithSession(t)
	w.Node(3).Reboot(t)
	w.master.Await(t, "rolekey node list --no-headers -o name -F locked | grep node3")
	Must(t, w.master, "rolekey cluster unlock node3.example.com --identity "+Recovery)
	w.Node(3).Await(t, "ssh -o BatchMode=yes node2.example.com true")
}
