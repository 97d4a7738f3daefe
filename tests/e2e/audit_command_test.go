package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// awaitAudit repeats "gnt-cluster audit" until it exits with the given code and its output has a match
// for each pattern. It returns the output. A daemon writes its lines shortly after the event.
func (w *world) awaitAudit(run func(args ...string) (kit.Run, error), code int, args string, patterns ...string) (said string) {
	w.T.Helper()
	w.WaitUntil("gnt-cluster audit "+args, func(context.Context) error {
		r, err := run(strings.Fields("gnt-cluster audit " + args)...)
		said = r.Stdout + r.Stderr
		for _, pattern := range patterns {
			if !regexp.MustCompile(pattern).MatchString(said) {
				err = errors.Join(err, fmt.Errorf("no %q in:\n%s", pattern, said))
			}
		}
		return errors.Join(err, r.Want(code))
	})
	return said
}

// runOn returns a function that runs a command on a node.
func (w *world) runOn(node string) func(args ...string) (kit.Run, error) {
	return func(args ...string) (kit.Run, error) { return w.Sh(w.Ctx, node, args...) }
}

// TestAuditCommandFollowsAPerson: every way to reach the master shows what happened to a person on all
// nodes, and a request's ID leads from the master's line to those of the nodes.
func TestAuditCommandFollowsAPerson(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	onMaster, start := w.runOn(w.FindMaster()), time.Now().UTC()
	alice := w.hire("alice")
	w.hire("ivan")
	day := time.Now().UTC().Format(time.DateOnly) // ivan has access at this moment
	w.admin(0, "gnt-cluster", "admin", "remove", "--yes-do-it", "ivan")

	about := "--person ivan --since " + start.Format(time.RFC3339Nano)
	story := `(?s)added the administrator ivan.*removed the administrator ivan.*node4\.example [^\n]* ivan lost access`
	table := w.awaitAudit(onMaster, 0, about+" -o +request", story)
	request := regexp.MustCompile(`(\S+) +removed the administrator`).FindStringSubmatch(table)[1]
	w.awaitAudit(onMaster, 0, "--request "+request, `submitted job \d+: CLUSTER_ADMIN`, `job \d+ ended`)

	w.awaitAudit(w.runOn(w.pickOtherCandidate().Name), 0, about+" --on-master", story)
	w.awaitAudit(w.makeWorkstation(alice, ""), 0, about+" --via="+w.FindNode("node5").User+"@node5", story)

	home := t.TempDir()
	w.undo("gnt-cluster admin remove --yes-do-it erin; gnt-cluster admin remove --yes-do-it rita")
	w.script(w.FindMaster(), "cd "+home+`
for who in erin:admin rita:read; do
  name=${who%:*}
  openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout $name.key -subj /CN=$name -out $name.csr 2>/dev/null
  gnt-cluster admin add $name --csr $name.csr --permission ${who#*:} >$name.pem
done`)
	overAPI := func(name string) string {
		return fmt.Sprintf("%s --rapi https://%s --cert %s/%s.pem --key %[3]s/%[4]s.key", about, w.FindNode(w.FindMaster()).Address, home, name)
	}
	w.awaitAudit(w.runOn("node4"), 0, overAPI("erin"), story)
	if said := w.awaitAudit(w.runOn("node4"), 1, overAPI("rita"), "permission"); strings.Contains(said, "ivan") {
		t.Errorf("a refused reader gets this machine's log:\n%s", said)
	}

	w.awaitAudit(onMaster, 0, "access --on "+day, `\nivan +person +all nodes +(\d\d:\d\d-|until )\d\d:\d\d`)
}

// TestAuditCommandSaysWhatIsMissing: an answer that lacks some node's logs says so, and exits with 3.
func TestAuditCommandSaysWhatIsMissing(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	master := w.FindMaster()
	const starts = "--event daemon_started"

	w.awaitAudit(w.runOn("node4"), 3, starts, `node4\.example +- +noded started`, "only this machine's logs", regexp.QuoteMeta(master))
	w.awaitAudit(w.runOn(master), 1, "--node node9", "node9")

	w.Check(w.Stop(w.Ctx, "node5"))
	w.awaitAudit(w.runOn(master), 3, starts+" --json", `"node": "node4.example"`, `(?s)"audit-not-asked".*node5\.example`)
	w.awaitAudit(w.runOn(master), 0, starts+" --node node4", "noded started")

	w.Check(w.Kill(w.Ctx, master, lab.Masterd))
	w.awaitAudit(w.runOn(master), 3, starts, "masterd started", "noded started", "only this machine's logs")
}

// TestAuditManualWorks runs the commands that docs/audit.rst shows.
func TestAuditManualWorks(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	page, err := os.ReadFile("../../docs/audit.rst")
	w.Check(err)

	// The page's day may not have begun by this machine's clock.
	text := strings.ReplaceAll(string(page), "--on 2027-01-06", "--on "+time.Now().UTC().Format(time.DateOnly))
	for _, title := range []string{
		"Reading the log", "Who logged in?", "Who changed what?", "Follow a request", "Who was root here on that date?", "Without a master", "Events as JSON",
	} {
		steps, err := kit.Commands(text, title)
		w.Check(err)
		for _, step := range steps {
			node, code := w.FindMaster(), 0
			if step.Where != "master" {
				node, code = step.Where, 3
			}
			w.WantExit(code, node, "sh", "-c", step.Command)
		}
	}
}
