package moves

import (
	"fmt"
	"regexp"
	"testing"

	"rolekey/tests/harness/lab"
)

// rejectAll rejects new connections from some addresses as firewalld does, except to the ports of two sets.
const rejectAll = `nft 'add table inet wall; add chain inet wall in { type filter hook input priority 0; }
	add set inet wall tcps { type inet_service; }; add set inet wall udps { type inet_service; }
	add rule inet wall in iif eth0 ip saddr %[1]s tcp flags == syn tcp dport != @tcps reject with icmp type admin-prohibited
	add rule inet wall in iif eth0 ip saddr %[1]s udp dport != @udps drop'`

var hintedPort = regexp.MustCompile(`(\d+) \(\w+(, also UDP)?\)`)

// TestJoinBehindFirewall opens only the ports that the hints name, and ends with a working voter.
func TestJoinBehindFirewall(t *testing.T) {
	w := startWorld(t, lab.Config{Nodes: 3, CandidatePoolSize: 1})
	w.runShell("node1", 0, "gnt-node remove node3; gnt-cluster modify --candidate-pool-size 3")
	w.runShell("node3", 0, "noded leave --yes; ip -6 addr flush dev eth0 scope global")
	w.changeStopped("node3", `printf '[ports]\ngossip = 1913\n' >/etc/rolekey/noded.toml`)
	w.VerifyCluster()
	w.writeFile("node3", "/root/token", w.runShell("node1", 0, "gnt-node add node3.example"))
	const join, repair = "noded join - </root/token 2>&1", "gnt-cluster verify --repair"

	for _, node := range []string{"node1", "node2"} {
		w.runShell(node, 0, fmt.Sprintf(rejectAll, "10.77.0.3"))
	}
	w.runShell("node3", 1, join, "1811 (noded), 1812 (masterd), 1913 (gossip")
	for _, node := range []string{"node1", "node2"} {
		w.runShell(node, 0, "nft delete table inet wall")
	}

	w.runShell("node3", 0, fmt.Sprintf(rejectAll, "0.0.0.0/0"))
	hint := w.runShell("node3", 3, join, "1913", repair)
	for _, port := range hintedPort.FindAllStringSubmatch(hint, -1) {
		w.runShell("node3", 0, "nft add element inet wall tcps { "+port[1]+" }")
		if port[2] != "" {
			w.runShell("node3", 0, "nft add element inet wall udps { "+port[1]+" }")
		}
	}
	w.runShell("node3", 0, join)
	w.WaitUntilIdle()
	w.runShell("node1", 0, repair)
	w.Check(w.AwaitMap(w.Ctx, "node1", 3, 3))
	w.VerifyCluster()
	w.Check(w.Stop(w.Ctx, "node2"))
	w.runShell(w.FindMaster(), 0, "gnt-cluster add-tags stored-with-node3")
	w.Check(w.Start(w.Ctx, "node2"))
	w.VerifyCluster()
	w.runPart("only masterd's port is closed", (*world).closeMasterdPort)
}

func (w *world) closeMasterdPort() {
	w.changeStopped("node3", "nft delete element inet wall tcps { 1812 }")
	for _, command := range []string{"status", "verify"} {
		w.awaitSuccess(func() error {
			_, err := w.Must(w.Ctx, 0, w.FindMaster(), "sh", "-c", "gnt-cluster "+command+" --json | grep 'node3.*open TCP port 1812' -z")
			return err
		})
	}
}
