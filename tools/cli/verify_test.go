package cli

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/masterd/state"
	"rolekey/tools/cli/clusterwide"
)

// storeVerifyFindings returns a master whose verification has the result true, a log that says
// nothing, and one cause on two nodes.
func storeVerifyFindings(t *testing.T, severity finding.Severity) *machine {
	m := master(t, 3)
	u := succeeds("true")
	u.Log = []state.LogLine{{Text: "* Verifying cluster config"}}
	for _, node := range []string{"node2", "node3"} {
		u.Findings = append(u.Findings, finding.Finding{
			Code: "ENODESSH", Severity: severity, Advisory: true, Subjects: finding.AboutNode(node, ""), Text: "the cause",
			Remedies: []finding.Remedy{finding.RunOnNode(node, "noded check")},
		})
	}
	u.Findings = append(u.Findings, textform.MakeVerifySummary("The result."))
	m.ends(u)
	return m
}

func TestVerifyOnATerminal(t *testing.T) {
	const want = "The result.\nWARNING: node2, node3: the cause\n  On node2, node3:\n    noded check\n"
	if got := storeVerifyFindings(t, finding.Warning).runOnTerminal(Cluster, "verify"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestVerifyDecidesByStoredFindings(t *testing.T) {
	for severity, want := range map[finding.Severity]int{finding.Warning: ExitOK, finding.Error: ExitFailed, "of a later release": ExitFailed} {
		r := storeVerifyFindings(t, severity).run(Cluster, "verify", "--json")
		var report clusterwide.VerifyReport
		if err := json.Unmarshal([]byte(r.out), &report); err != nil {
			t.Fatal(err, r)
		}
		if r.code != want {
			t.Errorf("%s: exit code %d, want %d", severity, r.code, want)
		}
		if len(report.Findings) != 1 || len(report.Findings[0].Subjects) != 2 {
			t.Errorf("%s: findings %+v", severity, report.Findings)
		}
	}
}

func TestVerify(t *testing.T) {
	m := master(t, 2)
	u := succeeds("true")
	u.Log = []state.LogLine{{Text: "* Verifying cluster config"}, {Text: "  - WARNING: node node2.lab.test: clock"}}
	m.ends(u)
	stamp := regexp.MustCompile(`^\w{3} Nov 22 13:\d\d:\d\d 2026 \* Verifying cluster config\n\w{3} Nov 22 13:\d\d:\d\d 2026   - WARNING: node node2.lab.test: clock\n$`)
	if r := m.script(Cluster, "verify"); r.code != ExitOK || !stamp.MatchString(r.out) || r.err != "" {
		t.Errorf("%+v", r)
	}
	u = succeeds("false")
	u.Log = []state.LogLine{{Text: "  - ERROR:ENODESSH:node:node2.lab.test:it: broke"}, {Text: "    remedy: mend it"}, {Text: "  - REPAIRED:ENODEMAP:node:node3.lab.test:done"}}
	m.ends(u)
	if r := m.run(Cluster, "verify", "--error-codes"); r.code != ExitFailed || !strings.Contains(r.out, "2026   - ERROR:ENODESSH:node:node2.lab.test:it: broke\n") || !strings.Contains(r.err, "failed while verifying the cluster") {
		t.Errorf("%+v", r)
	}
	r := m.run(Cluster, "verify", "--json")
	var rep clusterwide.VerifyReport
	if err := json.Unmarshal([]byte(r.out), &rep); err != nil || r.code != ExitFailed || rep.OK {
		t.Fatalf("%v: %+v", err, r)
	}
	if want := (clusterwide.VerifyRow{Level: "ERROR", Code: "ENODESSH", Object: "node", Name: "node2.lab.test", Text: "it: broke", Remedy: "mend it"}); len(rep.Errors) != 1 || rep.Errors[0] != want || len(rep.Repaired) != 1 || rep.Repaired[0].Name != "node3.lab.test" {
		t.Errorf("findings: %+v", rep.Errors)
	}
}

// TestVerifyQuiet: the command prints only findings, because cron mails all output.
func TestVerifyQuiet(t *testing.T) {
	m := master(t, 2)
	u := succeeds("true")
	u.Log = []state.LogLine{{Text: "* Verifying cluster config"}, {Text: "  - NOTICE: 1 offline node(s) found."}, {Text: "* Summary"}, {Text: "  No errors."}}
	m.ends(u)
	if r := m.run(Cluster, "verify", "--quiet"); r.code != ExitOK || r.out != "" || r.err != "" {
		t.Errorf("%+v", r)
	}
	if r := m.run(Cluster, "verify"); !strings.HasSuffix(r.out, "found.\n\nNo errors.\n") {
		t.Errorf("%+v", r)
	}
	u = succeeds("false")
	u.Log = []state.LogLine{{Text: "  - WARNING: node node2: late"}, {Text: "  - ERROR: node node2: broken"}, {Text: "* Summary"}, {Text: "  1 error on 1 node: node2, 1 warning."}}
	m.ends(u)
	if r := m.run(Cluster, "verify", "-q"); r.code != ExitFailed || r.out != "WARNING: node node2: late\nERROR: node node2: broken\n" || r.err != "" {
		t.Errorf("%+v", r)
	}
	r := m.run(Cluster, "verify", "--json")
	var rep clusterwide.VerifyReport
	if err := json.Unmarshal([]byte(r.out), &rep); err != nil || !slices.Equal(rep.Summary, []string{"1 error on 1 node: node2, 1 warning."}) {
		t.Errorf("%v: %+v", err, r)
	}
	if r := m.run(Cluster, "verify", "-I", "ENODETIMES"); r.code != ExitFailed || !strings.HasPrefix(r.err, "option -I: invalid choice: 'ENODETIMES' (choose from ECLUSTERCERT, ") {
		t.Errorf("%+v", r)
	}
}

// TestVerifySparesTerminals: a master with an earlier release does not escape the texts of
// nodes, so the command must.
func TestVerifySparesTerminals(t *testing.T) {
	m := master(t, 2)
	u := succeeds("true")
	u.Log = []state.LogLine{{Text: "  - WARNING: node node2: \x1b[2J\u202eevil"}, {Text: "* Summary"}, {Text: "  \x1b[2J"}}
	m.ends(u)
	for _, args := range [][]string{{"verify"}, {"verify", "--quiet"}} {
		if r := m.run(Cluster, args...); strings.ContainsAny(r.out, "\x1b\u202e") || !strings.Contains(r.out, "node2: \\u001b[2J\\u202eevil\n") {
			t.Errorf("%q", r.out)
		}
	}
}

// The command fails if the log contains an error, whatever the result says.
func TestVerifyBelievesItsOwnEyes(t *testing.T) {
	m := master(t, 1)
	u := succeeds("true")
	u.Log = []state.LogLine{{Text: "  - ERROR: node node2: broken"}}
	m.ends(u)
	if r := m.run(Cluster, "verify"); r.code != ExitFailed {
		t.Errorf("%+v", r)
	}
}

func TestVerifyFlags(t *testing.T) {
	m := master(t, 1)
	m.b.OnSubmit = func(id int64, op map[string]any) {
		if fmt.Sprint(op) != "map[OP_ID:OP_CLUSTER_VERIFY error_codes:true ignore_errors:[ENODETIME ENODESSH] verbose:true]" {
			t.Errorf("opcode: %v", op)
		}
		u := succeeds("true")
		u.ID = id
		m.b.Do(state.KindJobUpdate, u)
	}
	m.want(Cluster, "verify", "-v", "--error-codes", "-I", "ENODETIME", "-I", "ENODESSH")
}

func TestFailedVerifyEndsWithItsResult(t *testing.T) {
	m := master(t, 2)
	m.ends(succeeds(`false`))
	if r := m.script(Cluster, "verify"); r.code != ExitFailed || r.err != "1 job(s) failed while verifying the cluster.\n" {
		t.Errorf("%+v", r)
	}
}
