package moves

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// TestOneMachine lets node4 be a workstation, a copy of node3, and a node behind NAT.
func TestOneMachine(t *testing.T) {
	w := startWorld(t, lab.Config{Nodes: 4, CandidatePoolSize: 2})
	w.runShell("node1", 0, "gnt-node remove node4")
	w.runShell("node4", 0, "noded leave --yes")
	w.runPart("via an address", (*world).connectWithoutNames)
	w.runPart("copy", (*world).startCopy)
	w.runPart("NAT", (*world).joinBehindNAT)
}

func (w *world) connectWithoutNames() {
	key := w.runShell("node4", 0, "ssh-keygen -qN '' -t ed25519 -f ~/.ssh/id_ed25519; cat ~/.ssh/id_ed25519.pub")
	w.runShell("node1", 0, fmt.Sprintf("gnt-cluster admin add alice --ssh-key '%s'", strings.TrimSpace(key)))
	w.runShell("node4", 0, `echo 127.0.0.1 localhost >/etc/hosts; echo 'hosts: files' >/etc/nsswitch.conf
		echo StrictHostKeyChecking accept-new >~/.ssh/config
		gnt-cluster ssh-config --via 10.77.0.3; rm ~/.ssh/*`, "node2.example")
}

func (w *world) startCopy() {
	w.changeStopped("node3", "true")
	w.VerifyCluster()
	isCopy := func(f finding.Finding) bool { return strings.Contains(f.Text, "copy of the machine") }
	hasCopy := func() bool { return slices.ContainsFunc(w.readFindings("node1", 0, "gnt-cluster remaining"), isCopy) }
	if hasCopy() {
		w.T.Error("a restart counts as a copy")
	}
	w.Check(w.Stop(w.Ctx, "node3", "node4"))
	for _, dir := range []string{"/var/lib/rolekey/node", "/var/lib/rolekey/map", "/root/.ssh"} {
		w.Check(exec.Command("cp", "-aT", w.FindFile("node3", dir), w.FindFile("node4", dir)).Run())
	}
	w.Check(w.Start(w.Ctx, "node3", "node4"))
	w.runShell("node4", 0, "noded check", "probably a copy of node3.example")
	w.runShell("node3", 0, "noded check", "No problems found")
	w.awaitSuccess(func() error { return map[bool]error{false: errors.New("the master knows no copy")}[hasCopy()] })
	w.WantAgreement(agreement.Failure{Code: "remaining-copied-machine"})
	w.runShell("node1", 0, "gnt-cluster admin remove alice --yes-do-it", "copy of the machine")
	w.runRemedy(w.wantFinding(w.readFindings("node1", 0, "gnt-cluster verify"), "copy of the machine"), "if the copy is off", "")
	if hasCopy() {
		w.T.Error("the dismissed copy is listed")
	}
	w.runRemedy(w.wantFinding(w.readFindings("node4", 0, "noded status"), "probably a copy"), "if it is a copy", "node4")
	w.VerifyCluster()
}

// joinBehindNAT gives node4 a public address that it neither has nor reaches.
func (w *world) joinBehindNAT() {
	const public = "198.51.100.4"
	for _, node := range []string{"node1", "node2", "node3"} {
		w.runShell(node, 0, "ip route add "+public+" via 10.77.0.4")
	}
	w.runShell("node4", 0, `ip -6 addr flush dev eth0 scope global; nft 'add table nat
		add chain nat in { type nat hook prerouting priority -100; }; add chain nat out { type nat hook postrouting priority 100; }
		add rule nat out oif eth0 snat to `+public+"'")
	w.writeFile("node4", "/root/token", w.runShell("node1", 0, "gnt-node add node4.example --address "+public))
	const join = "noded join --address " + public + " - </root/token"
	w.runShell("node4", 3, join, public+":1811", "open TCP port 1811")
	w.runShell("node4", 0, "nft add rule nat in ip daddr "+public+" dnat to 10.77.0.4; "+join+"; noded check", "No problems found")

	w.runShell("node1", 0, "gnt-cluster modify --candidate-pool-size 3; gnt-node promote node4")
	w.VerifyCluster()
	w.runShell("node1", 0, "gnt-cluster master-failover --to node4")
	w.VerifyCluster()
	w.runShell("node4", 0, "ssh node3.example true; gnt-node demote --auto-promote node2; noded check", "No problems found")
}

// failover moves the master's role when the last node is about to join.
type failover struct {
	t   *testing.T
	dir string
}

func (f failover) Write(line []byte) (int, error) {
	if string(line) == "node4.example: join\n" {
		c, err := kit.Open(f.t.Context(), f.dir)
		w := &world{kit.NewWorld(f.t.Context(), f.t, c, limit)}
		w.Check(err)
		w.Check(c.AwaitMap(w.Ctx, "node1", 3, 3))
		w.runShell("node1", 0, "gnt-cluster master-failover --to node2")
	}
	return len(line), nil
}

func TestLaboratoryFollowsTheMaster(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "c")
	w := startWorld(t, lab.Config{Nodes: 4, CandidatePoolSize: 3, Dir: dir, Progress: failover{t, dir}})
	if master := w.FindMaster(); master != "node2.example" {
		t.Errorf("the master is %s", master)
	}
}
