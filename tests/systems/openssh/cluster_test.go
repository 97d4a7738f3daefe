package openssh

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

//testsum:alone these tests start real daemons
//testsum:noquick

// limit bounds every wait. It is long enough for a busy machine.
const limit = time.Minute

func TestMain(m *testing.M) {
	lab.Main(nil)
	os.Exit(m.Run())
}

// world is a cluster of three machines in one test. node1 is the master.
type world struct {
	*kit.World
}

// startCluster returns the folder of a cluster whose nodes run this sshd.
func startCluster(t *testing.T, sshd string) string {
	t.Helper()
	t.Setenv("ROLEKEY_SSHD", sshd)
	c, err := lab.Up(context.Background(), lab.Config{Nodes: 3, Isolation: lab.IsolationNetns, CandidatePoolSize: 1})
	if errors.Is(err, lab.ErrNeedsRoot) || errors.Is(err, lab.ErrNoNamespaces) {
		suite.ReportMissing(t, "nodes need namespaces of their own: %v", err)
	}
	must(t, err)
	t.Cleanup(func() { must(t, c.Down(context.Background())) })
	return c.Dir()
}

func openCluster(t *testing.T, dir string) *world {
	t.Helper()
	return &world{kit.OpenWorld(t.Context(), t, dir, limit)}
}

// runShell runs a command that must end with 0, and returns all that it printed.
func (w *world) runShell(node, command string) string {
	w.T.Helper()
	r := w.WantExit(0, node, "sh", "-c", command)
	return r.Stdout + r.Stderr
}

// openSession starts ssh on a node, with a session that echoes its input.
func (w *world) openSession(from string, args ...string) *lab.Process {
	w.T.Helper()
	p := w.startSSH(from, append(args, "cat")...)
	w.checkEcho(p)
	return p
}

// openIdle starts `ssh -N` on a node, and returns when sshd has let it in.
func (w *world) openIdle(from string, args ...string) *lab.Process {
	w.T.Helper()
	p := w.startSSH(from, append([]string{"-N", "-o", "PermitLocalCommand=yes", "-o", "LocalCommand=echo in"}, args...)...)
	if line, err := bufio.NewReader(p.Stdout).ReadString('\n'); line != "in\n" {
		w.T.Fatalf("ssh -N %s: %q, %v", args, line, err)
	}
	return p
}

func (w *world) startSSH(from string, args ...string) *lab.Process {
	w.T.Helper()
	p, err := w.Spawn(w.Ctx, lab.Cmd{Node: from, Args: append([]string{"ssh", "-o", "BatchMode=yes"}, args...)})
	w.Check(err)
	w.T.Cleanup(func() { _ = p.Kill() }) // it may have ended
	return p
}

// checkEcho fails unless a session works.
func (w *world) checkEcho(p *lab.Process) {
	w.T.Helper()
	_, err := io.WriteString(p.Stdin, "alive\n")
	w.Check(err)
	if line, err := bufio.NewReader(p.Stdout).ReadString('\n'); line != "alive\n" {
		w.T.Fatalf("the session answers %q, %v", line, err)
	}
}

// checkEnded fails unless the server has ended these connections.
func (w *world) checkEnded(all ...*lab.Process) {
	w.T.Helper()
	for i, p := range all {
		giveUp := time.AfterFunc(limit, func() { _ = p.Kill() })
		if code, err := p.Wait(); !giveUp.Stop() || code != 255 || err != nil {
			w.T.Errorf("connection %d: exit code %d, %v", i+1, code, err)
		}
	}
}

// hasNodeKeys reports whether a node's authorized_keys has the keys of candidates.
func (w *world) hasNodeKeys(node string) bool {
	w.T.Helper()
	text, err := os.ReadFile(w.FindNode(node).File("/root/.ssh/authorized_keys"))
	w.Check(err)
	return strings.Contains(string(text), `from="`+w.FindNode("node1").Addresses[0])
}
