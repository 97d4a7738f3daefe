package runbooks

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/rpc"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// session is an SSH session of a person.
type session struct {
	*lab.Process
	lines *bufio.Reader
}

// openSession logs in from node4, which has no key of its own.
func (w *world) openSession(key, to string) session {
	w.T.Helper()
	n := w.FindNode(to)
	p, err := w.Spawn(w.Ctx, lab.Cmd{Node: "node4", Stderr: w.T.Output(), Args: []string{
		"ssh", "-o", "BatchMode=yes", "-i", key, "-o", "IdentitiesOnly=yes", "-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null",
		"-p", fmt.Sprint(n.SSHPort), "-l", n.User, n.Name, "cat",
	}})
	w.Check(err)
	s := session{p, bufio.NewReader(p.Stdout)}
	if !s.isAlive() {
		w.T.Fatalf("no session on %s", to)
	}
	return s
}

func (s session) isAlive() bool {
	if _, err := fmt.Fprintln(s.Stdin, "hello"); err != nil {
		return false
	}
	line, err := s.lines.ReadString('\n')
	return err == nil && line == "hello\n"
}

// expect runs a command, and checks its exit code and a part of its output.
func (w *world) expect(code int, says, node string, args ...string) kit.Run {
	w.T.Helper()
	r := w.WantExit(code, node, args...)
	if !strings.Contains(r.Stdout+r.Stderr, says) {
		w.T.Errorf("%s does not say %q:\n%s%s", args, says, r.Stdout, r.Stderr)
	}
	return r
}

// TestG4DenyWithoutMajority: while two of three voters are down, the runbook ends a person's logins
// and sessions on the other nodes. That outlasts a restart and the maps that follow.
func TestG4DenyWithoutMajority(t *testing.T) {
	w := up(t, lab.Config{Nodes: 4, CandidatePoolSize: 3})
	alice, bob := w.hire("alice"), w.hire("bob")
	w.useKey(alice)
	ofAlice, ofBob := w.openSession(alice, "node1"), w.openSession(bob, "node1")
	for _, n := range []string{"node2", "node3"} {
		w.Check(w.Kill(w.Ctx, n, lab.Masterd))
	}
	w.follow("lock somebody out without a majority", pause{"admin remove bob", func() {
		if ofBob.isAlive() || !ofAlice.isAlive() {
			t.Error("the denial must end bob's session, and only his")
		}
		w.opens(bob, false)
		w.opens(alice, true)
		w.expect(13, "--yes-do-it", "node1", "noded", "deny", "alice")
		w.checkDenialLasts(bob)
	}})
	w.opens(bob, false)
	if r := w.expect(0, "", "node3", "noded", "deny"); r.Stdout != "" {
		t.Errorf("denials are left: %s", r.Stdout)
	}
	w.healthy(4)
	w.checkDenyAlone(alice)
}

// checkDenialLasts restarts a node, brings the majority back, and makes a map that lists bob.
func (w *world) checkDenialLasts(bob string) {
	w.T.Helper()
	w.Check(w.Kill(w.Ctx, "node2", lab.All))
	for _, n := range []string{"node2", "node3"} {
		w.Check(w.Start(w.Ctx, n))
	}
	w.healthy(4)
	w.hire("carol")
	w.opens(bob, false)
	w.expect(0, "denied:   bob", "node2", "noded", "status")
	w.expect(0, "refused the SSH keys of bob", w.findMasterByCommand(), "gnt-cluster", "verify")
}

// checkDenyAlone tries what the runbook does not: the undo gives access back, and a key that
// still works is named.
func (w *world) checkDenyAlone(alice string) {
	w.T.Helper()
	from, to := w.FindNode("node4"), w.FindNode("node2")
	w.expect(1, "it lists keys of alice, carol", to.Name, "noded", "deny", "alcie")
	w.expect(1, "is not denied", to.Name, "noded", "deny", "--undo", "alice")
	w.expect(0, "the remote API, or the unlocking", to.Name, "noded", "deny", "alice")
	w.Check(kit.ShutOut(w.LoginWith(w.Ctx, alice, from, to)))
	w.expect(0, "", to.Name, "noded", "deny", "--undo", "alice")
	w.Check(w.LoginWith(w.Ctx, alice, from, to))

	w.appendKey(to, "alice")
	r := w.expect(3, "which Rolekey did not write", to.Name, "noded", "deny", "alice", "--json")
	var reply rpc.DenyReply
	if err := json.Unmarshal([]byte(r.Stdout), &reply); err != nil || len(reply.Denied) != 1 || len(reply.Problems) != 1 {
		w.T.Errorf("%v: %s", err, r.Stdout)
	}
}

// appendKey adds a line to root's authorized_keys, with a key that keypair has made.
func (w *world) appendKey(n lab.Node, name string) {
	w.T.Helper()
	key, err := os.ReadFile(filepath.Join(w.FindNode("node1").Root, "root", name+".pub"))
	w.Check(err)
	f, err := os.OpenFile(filepath.Join(n.Root, "root/.ssh/authorized_keys"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	w.Check(err)
	_, err = fmt.Fprintf(f, "%s %s@laptop\n", strings.TrimSpace(string(key)), name)
	w.Check(err)
	w.Check(f.Close())
}
