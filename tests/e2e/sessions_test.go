package e2e

import (
	"bufio"
	"io"
	"testing"

	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestMachinesSessionsEndAnywhere: the sessions of a node that lost its role end
// before the command does, at a port that only a gateway has and at a second
// sshd's; and those by its old key when a node hears of the role only after it
// came back. The master's own session goes on.
func TestMachinesSessionsEndAnywhere(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	master, lost, n := w.FindNode("node1"), w.FindNode("node2"), w.FindNode("node3")
	second, err := w.Spawn(w.Ctx, lab.Cmd{Node: n.Name, Args: []string{"/usr/sbin/sshd", "-D", "-p", "2222", "-o", "PidFile=none"}, Stderr: t.Output()})
	w.Check(err)
	defer func() { w.Check(second.Kill()) }()
	w.awaitGreeting(n, 2222)
	w.modify(lost.Name, "-C", "yes")
	w.WaitUntilIdle()
	stays := w.session(master, n, "22")
	ends := map[string]*lab.Process{"behind a gateway": w.session(lost, n, "22"), "of a second sshd": w.session(lost, n, "2222")}

	w.undo("gnt-node modify --node-parameters ssh_port=22 " + n.Name)
	w.admin(0, "gnt-node", "modify", "--node-parameters", "ssh_port=2022", n.Name)
	w.admin(0, "gnt-node", "modify", "-C", "no", lost.Name)
	w.ended(ends)
	w.admin(0, "gnt-node", "modify", "--node-parameters", "ssh_port=22", n.Name)

	w.modify(lost.Name, "-C", "yes")
	w.WaitUntilIdle()
	old := w.session(lost, n, "22")
	w.Check(w.Kill(w.Ctx, n.Name, lab.Noded))
	w.admin(3, "gnt-node", "modify", "-C", "no", lost.Name)
	w.admin(3, "gnt-node", "modify", "-C", "yes", lost.Name)
	w.Check(w.Start(w.Ctx, n.Name))
	_, err = io.Copy(io.Discard, old.Stdout) // until its end
	w.Check(err)
	w.ended(map[string]*lab.Process{"by the old key": old})
	w.WaitUntilIdle()
	w.VerifyCluster() // a node reports a map that it has fetched before authorized_keys follows it
	w.Check(w.LoginAt(w.Ctx, lost, n, n.Name))
	w.Check(stays.Stdin.Close())
	if code, err := stays.Wait(); code != 0 || err != nil { // it ends with its input
		t.Errorf("the master's session: code %d, %v", code, err)
	}
	w.modify(lost.Name, "-C", "no")
	w.VerifyCluster()
}

// session opens one that lasts until its input ends.
func (w *world) session(from, to lab.Node, port string) *lab.Process {
	w.T.Helper()
	p, err := w.Spawn(w.Ctx, lab.Cmd{Node: from.Name, Args: []string{"ssh", "-p", port, to.Name, "hostname; cat"}, Stderr: w.T.Output()})
	w.Check(err)
	if line, err := bufio.NewReader(p.Stdout).ReadString('\n'); line != to.Name+"\n" {
		w.T.Fatalf("a session from %s to port %s of %s: %q, %v", from.Short(), port, to.Short(), line, err)
	}
	return p
}

// ended checks that the other side has hung up.
func (w *world) ended(sessions map[string]*lab.Process) {
	w.T.Helper()
	for what, p := range sessions {
		if code, err := p.Wait(); code != 255 || err != nil {
			w.T.Errorf("the session %s: code %d, %v", what, code, err)
		}
	}
}
