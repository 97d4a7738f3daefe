package moves

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/tests/harness/lab"
)

const dropCalls = `nft 'add table inet wall; add chain inet wall in { type filter hook input priority 0; }; add rule inet wall in tcp dport 1811 drop'`

// TestDiagnosis: verify tells each fault from the others, and its remedy ends it.
func TestDiagnosis(t *testing.T) {
	w := startWorld(t, lab.Config{Nodes: 5, CandidatePoolSize: 3})
	for _, c := range []struct {
		name, text string
		inject     func(*world)
		repair     func(*world, finding.Finding)
	}{
		{"nothing listens", "connection refused", (*world).killNoded, followRemedy("if the machine runs")},
		{"firewall", "timed out", func(w *world) { w.runShell("node4", 0, dropCalls) }, (*world).openFirewall},
		{"raft.db", "raft state is damaged", (*world).damageRaft, followRemedy("")},
		{"new address", "does not answer", func(w *world) { w.setAddress("10.77.0.44") }, (*world).followMove},
		{"another machine", "has another identity", (*world).passAddressOn, (*world).followMove},
		{"installed again", "connection refused", (*world).reinstall, (*world).joinAgain},
		{"clock", "the clock differs", (*world).skewClock, followRemedy("to set the clock")},
		{"port of sshd", "another port", (*world).moveSSHD, followRemedy("")},
	} {
		w.runPart(c.name, func(w *world) {
			c.inject(w)
			c.repair(w, w.wantFinding(w.readFindings(w.FindMaster(), 1, "gnt-cluster verify"), c.text))
			w.VerifyCluster()
		})
	}
}

func followRemedy(condition string) func(*world, finding.Finding) {
	return func(w *world, f finding.Finding) { w.runRemedy(f, condition, "") }
}

func (w *world) killNoded() { w.Check(w.Kill(w.Ctx, "node4", lab.Noded)) }

func (w *world) openFirewall(f finding.Finding) {
	if !strings.Contains(f.Remedies[0].Advice, "port 1811") {
		w.T.Errorf("%+v", f.Remedies)
	}
	w.awaitSuccess(func() error { // status asks no node
		_, err := w.Must(w.Ctx, 0, w.FindMaster(), "sh", "-c", "gnt-cluster status | grep 'let port 1811'")
		return err
	})
	w.runShell("node4", 0, "noded check; nft delete table inet wall", "No problems found")
}

func (w *world) damageRaft() {
	w.changeStopped("node3", "truncate -s 16384 /var/lib/rolekey/masterd/raft.db")
	w.awaitSuccess(func() error {
		_, err := w.Must(w.Ctx, 0, "node3", "sh", "-c", "gnt-node list 2>&1 | grep 'is damaged'")
		return err
	})
}

func (w *world) setAddress(address string) {
	w.runShell("node4", 0, fmt.Sprintf("ip addr flush dev eth0 scope global; ip addr add %s/24 dev eth0", address))
}

// passAddressOn returns node4 to its first address. The master's kernel must have no call left to
// retransmit there, which node4 would take for a sign that it is reached through NAT.
func (w *world) passAddressOn() {
	w.runShell(w.FindMaster(), 0, `closed=$(ss -Htn state fin-wait-1 dst 10.77.0.4:1811) && echo "$closed" && [ -z "$closed" ]`)
	w.setAddress("10.77.0.4")
	w.runShell("node5", 0, "ip addr add 10.77.0.44/24 dev eth0")
	w.runShell(w.FindMaster(), 0, "ip neigh flush dev eth0")
}

func (w *world) followMove(f finding.Finding) {
	if said := w.runRemedy(f, "if its address has changed", ""); !strings.Contains(said, "gnt-node modify --address") {
		w.T.Error(said)
	}
	w.runShell("node4", 0, "noded check", "has probably moved")
	w.runRemedy(w.wantFinding(w.readFindings("node4", 0, "noded status"), "has probably moved"), "if it has moved", "")
	w.runShell("node4", 0, "noded check", "No problems found")
}

func (w *world) reinstall() {
	w.changeStopped("node4", "find /var/lib/rolekey/*/ /root/.ssh -mindepth 1 -delete")
	w.runShell("node4", 5, "noded status", "gnt-node add --readd")
}

func (w *world) joinAgain(f finding.Finding) {
	w.writeFile("node4", "/root/token", w.runRemedy(f, "installed again", ""))
	w.runShell("node4", 0, "noded join - </root/token")
}

// skewClock also installs a chronyc that sets this clock.
func (w *world) skewClock() {
	cmd, err := lab.HelperCmd("node4", "noded")
	w.Check(err)
	program, err := os.ReadFile(cmd.Args[0])
	w.Check(err)
	cmd.Args[0] = "/root/skewed"
	w.writeFile("node4", cmd.Args[0], string(program))
	w.writeFile("node4", "/root/chronyc", "#!/bin/sh\n[ $1 = makestep ] && rm "+skewFile)
	w.writeFile("node4", skewFile, "20m")
	w.killNoded()
	w.startUntilReady(cmd)
}

// moveSSHD does what ssh.socket does: sshd -T does not show the port.
func (w *world) moveSSHD() {
	w.Check(w.Kill(w.Ctx, "node5", lab.SSHD))
	w.startUntilReady(lab.Cmd{Node: "node5", Args: []string{"sh", "-c", "exec /usr/sbin/sshd -De -p 2222 -o PidFile=none 2>&1"}})
	w.runShell("node5", 0, "noded check", "ssh_port=2222")
}

// startUntilReady returns after the program's first line. It ends with the cluster.
func (w *world) startUntilReady(cmd lab.Cmd) {
	p, err := w.Spawn(w.Ctx, cmd)
	w.Check(err)
	lines := bufio.NewScanner(p.Stdout)
	if !lines.Scan() {
		w.T.Fatalf("%q has ended", cmd.Args)
	}
	go func() {
		for lines.Scan() {
		}
		_, _ = p.Wait()
	}()
}
