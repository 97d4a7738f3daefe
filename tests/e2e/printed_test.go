package e2e

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/suite"
)

// makeProfile gives a new administrator a profile for the master's remote API. It returns the start of a
// script in which "--profile p" selects that profile.
func (w *world) makeProfile() (prelude string) {
	w.T.Helper()
	home := w.T.TempDir()
	prelude = fmt.Sprintf("cd %s; export XDG_CONFIG_HOME=$PWD\n", home)
	w.undo("gnt-cluster admin remove --yes-do-it erin")
	w.script(w.FindMaster(), prelude+fmt.Sprintf(`
openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout erin.key -subj /CN=erin -out erin.csr 2>/dev/null
gnt-cluster admin add erin --csr erin.csr --permission admin >erin.pem
mkdir rolekey
printf 'url = "https://%s"\ncert = "%[2]s/erin.pem"\nkey = "%[2]s/erin.key"\n' >rolekey/p.toml`, w.FindNode(w.FindMaster()).Address, home))
	return prelude
}

// findPrinted runs a script on a node, and returns the printed command that contains part, with the
// heading above it.
func (w *world) findPrinted(node, script, part string) (heading, command string) {
	w.T.Helper()
	step := regexp.MustCompile(`(?m)^ +(\S.*:)\n +(gnt-.*` + regexp.QuoteMeta(part) + `.*)$`)
	w.WaitUntil("the advice "+part, func(ctx context.Context) error {
		r, err := w.Sh(ctx, node, "sh", "-c", script)
		if err != nil {
			return err
		}
		found := step.FindStringSubmatch(r.Stdout + r.Stderr)
		if found == nil {
			return fmt.Errorf("got %s%s", r.Stdout, r.Stderr)
		}
		heading, command = found[1], found[2]
		return nil
	})
	return heading, command
}

// TestPrintedCommandsWork runs advice as it is printed for a profile and for --on-master: on the master if
// its heading says so, and otherwise where it was read.
func TestPrintedCommandsWork(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	master, other := w.FindMaster(), w.pickOtherCandidate().Name
	prelude := w.makeProfile()
	follow := func(node, script, part string, wantsMaster bool) {
		t.Helper()
		heading, command := w.findPrinted(node, prelude+script, part)
		if strings.HasSuffix(heading, "n the master:") != wantsMaster {
			t.Fatalf("%s: got %s %s; want it for the master: %t", script, heading, command, wantsMaster)
		}
		if wantsMaster {
			node = master
		}
		option := " --dry-run"
		if strings.Contains(command, "passwd") { // it has no dry run, and no terminal to ask on
			option = " --password-file - <password"
		}
		w.script(node, prelude+strings.ReplaceAll(command, "FILE", "own.pem")+option)
	}

	// The job of a person's removal stores the advice to replace a password that the person has set.
	amy, node := w.hire("amy"), w.FindNode(master)
	w.undo("gnt-cluster rapi-user remove deploy")
	w.runInSession(amy, node, fmt.Sprintf("echo 'a good password' | %s/gnt-cluster rapi-user add deploy --password-file - --root %s",
		checkout.LabPrograms.MustBuild(t), node.Root))
	w.script(master, prelude+"echo 'another password' >password; gnt-cluster admin remove --yes-do-it amy")
	jobs := w.jobs(master)
	info := fmt.Sprintf("gnt-job info %d ", slices.Max(jobs))
	follow("node5", info+"--profile p", "rapi-user passwd", true)
	follow(other, info+"--on-master", "rapi-user passwd", false)

	w.undo("gnt-node modify --offline=no node4")
	w.script(master, "gnt-node modify --offline=yes node4 || test $? = 3")
	follow("node5", "gnt-cluster status --profile p", "--offline=no", false)
	follow(other, "gnt-cluster status --on-master", "--offline=no", false)

	w.undo("gnt-cluster renew-crypto -f --new-rapi-certificate || test $? = 3")
	w.script(master, prelude+`
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout own.key -subj /CN=api -days 10 -out own.crt 2>/dev/null
cat own.crt own.key >own.pem
gnt-cluster renew-crypto -f --rapi-certificate own.pem`)
	follow(other, "gnt-cluster status --on-master", "--rapi-certificate", true)
}

// TestJobsRefuseWhatTheTableSays: the remote API accepts these requests, and their jobs refuse them.
func TestJobsRefuseWhatTheTableSays(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	prelude := w.makeProfile()
	w.undo("gnt-cluster modify --rapi-may-promote=yes --failover-by=voters -y")
	w.script(w.FindMaster(), "gnt-cluster modify --rapi-may-promote=no --failover-by=master -y")

	route := finding.RouteOverAPI(false, cluster.FailoverByMaster, "")
	for _, line := range []string{
		"gnt-cluster modify --ssh-reach=master",
		"gnt-cluster renew-crypto --new-ssh-keys --ssh-key-type=ecdsa",
		"gnt-cluster master-failover --to " + w.pickOtherCandidate().Name,
		"gnt-node modify --master-capable=no node5",
		"gnt-node modify --master-candidate=yes node5",
		"gnt-node modify --offline=yes --auto-promote " + w.pickOtherCandidate().Name,
		"gnt-node promote node5",
		"gnt-node add node9.example",
	} {
		r, err := w.Sh(w.Ctx, "node5", "sh", "-c", prelude+line+" -y --profile p")
		w.Check(err)
		isRefused := r.Code != 0 && strings.Contains(r.Stderr, "n the master, as root")
		if !isRefused || route.Accepts(finding.ParseCommandLine(line).FindNeed()) {
			t.Errorf("%s: want that the API and the table both refuse it; exit code %d:\n%s", line, r.Code, r.Stderr)
		}
	}
}
