package e2e

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestJobsNameThePerson: a job names the person whose SSH session started it, also if the
// environment was cleared, and in a tmux that a colleague has started. So does noded's audit log.
func TestJobsNameThePerson(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	alice, bob, master := w.hire("alice"), w.hire("bob"), w.FindNode(w.FindMaster())
	program := filepath.Join(checkout.LabPrograms.MustBuild(t), "gnt-cluster")
	job := program + " redist-conf --root " + master.Root
	wantPerson := func(how, want string) {
		t.Helper()
		got := "" // masterd's own jobs may follow
		for line := range strings.Lines(w.admin(0, "gnt-job", "list", "--no-headers", "-o", "person,summary").Stdout) {
			if strings.Contains(line, "CLUSTER_REDIST_CONF") {
				got = strings.Fields(line)[0]
			}
		}
		if got != want {
			t.Errorf("%s: the person is %q, want %s", how, got, want)
		}
	}
	w.admin(0, "gnt-cluster", "redist-conf")
	wantPerson("without a session", "-")
	w.runInSession(alice, master, job)
	wantPerson("in a session", "alice")
	w.runInSession(bob, master, "env -i "+job+"; true")
	wantPerson("without the environment", "bob")
	noded := filepath.Join(filepath.Dir(program), "noded") + " deny --root " + master.Root
	w.runInSession(alice, master, noded+" bob && "+noded+" --undo bob")
	w.audited(master, lab.Noded, "who denied bob", func(a auditLine) bool { return a.Act == "deny" && a.Target == "bob" && a.Person == "alice" })
	suite.RequirePrograms(t, "tmux")
	tmux := "env TERM=xterm tmux -f /dev/null -S " + filepath.Join(t.TempDir(), "tmux")
	w.runInSession(alice, master, fmt.Sprintf("%[1]s new-session -d '%[1]s wait-for attached; %[2]s'", tmux, job))
	w.runInSession(bob, master, tmux+` attach \; wait-for -S attached`, "-tt")
	wantPerson("in the tmux of a colleague", "bob")
}

// runInSession runs a shell command in a new SSH session of a person.
func (w *world) runInSession(k keypair, on lab.Node, command string, options ...string) {
	w.T.Helper()
	args := append([]string{
		"ssh", "-o", "BatchMode=yes", "-i", k.private, "-o", "IdentitiesOnly=yes", "-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null",
		"-p", fmt.Sprint(on.SSHPort), "-l", on.User,
	}, options...)
	p, err := w.Spawn(w.Ctx, lab.Cmd{Node: "node5", Stderr: w.T.Output(), Args: append(args, on.Name, command)})
	w.Check(err)
	out, err := io.ReadAll(p.Stdout)
	w.Check(err)
	if code, err := p.Wait(); code != 0 || err != nil {
		w.T.Fatalf("%s: code %d, %v: %q", command, code, err, out)
	}
}
