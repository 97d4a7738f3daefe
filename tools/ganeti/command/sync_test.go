package command

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/console"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/rolesync"
	"rolekey/tools/ganeti/status"
)

func TestSyncAndStatusWithoutGaneti(t *testing.T) {
	for line, want := range map[string]string{
		"sync": "not a node of Ganeti", "sync --dry-run": "not a node of Ganeti", "status": "not a node of Ganeti",
		"sync --hook --accept-older": "none of the others", "sync --timer --accept-older": "none of the others",
		"sync node1": "too many", "sync --hook --dry-run": "none of the others", "sync --hook": "", "sync --timer": "",
	} {
		var out, errs bytes.Buffer
		code := run(t.Context(), append(strings.Fields(line), "--root", t.TempDir()), console.NewStreams(t.Context(), strings.NewReader(""), &out, &errs, nil))
		if (code == 0) != (want == "") || out.Len() > 0 || !strings.Contains(errs.String(), want) || want == "" && errs.Len() > 0 {
			t.Errorf("%s: exit %d, %q, %q", line, code, &out, &errs)
		}
	}
}

func TestSyncNamesWhatIsOpenInOneLine(t *testing.T) {
	for want, cause := range map[int]error{
		4: cluster.Errorf(cluster.CodeNoQuorum, "no\nmaster").WithHint("a hint"),
		3: errors.New("no\nmaster\x1b"),
	} {
		var errs bytes.Buffer
		s := &syncRun{app: &app{Err: &safetext.Writer{Out: &errs}}}
		s.addIssues([]rolesync.Issue{{Text: "first\nsecond"}})
		code := s.reportError(s.explainFailure(t.Context(), ganeti.Config{UUID: "read"}, cause))
		if text := errs.String(); code != want || strings.Count(text, "\n") != 1 || !strings.Contains(text, "no master") || !strings.Contains(text, "second") || strings.Contains(text, "\x1b") {
			t.Errorf("exit %d, want %d: %q", code, want, text)
		}
	}
}

func TestStatusExitsWithZeroOnlyIfAllIsKnownAndWell(t *testing.T) {
	const text = "bad\x1b[2J\nERROR"
	unknown := finding.Finding{Code: finding.Code(wire.GanetiUnchecked), Severity: finding.Error, Text: text}
	held := finding.Finding{Code: finding.Code(wire.GanetiRoleDiffers), Severity: finding.Warning}
	snapshot := status.Snapshot{Config: ganeti.Config{Nodes: []ganeti.Node{{Name: "node1"}}}}
	for _, c := range []struct {
		findings finding.List
		want     int
	}{{nil, 0}, {finding.List{unknown}, 3}, {finding.List{held}, 3}, {finding.List{unknown, {Code: finding.Code(wire.GanetiKeyAuthorized)}}, 1}} {
		for _, asJSON := range []bool{false, true} {
			var out bytes.Buffer
			a := &app{Out: &safetext.Writer{Out: &out}, asJSON: asJSON}
			code := a.reportError(a.printStatus(status.Report{Snapshot: snapshot, Findings: c.findings}, "node1"))
			if got := out.String(); code != c.want || !strings.Contains(got, "node1") || strings.Contains(got, "\x1b") || strings.Contains(got, "\nERROR\n") {
				t.Errorf("%+v: exit %d, %q", c.findings, code, got)
			}
		}
	}
}

func TestStatusPrintsOneCauseOnce(t *testing.T) {
	var r status.Report
	r.View.Master = "node2"
	for _, node := range []string{"node3", "node4"} {
		r.Findings = append(r.Findings, finding.Finding{
			Severity: finding.Error, Subjects: finding.AboutNode(node, ""), Text: "it differs",
			Remedies: []finding.Remedy{finding.RunOnNode("node1", "rolekey ganeti sync"), finding.RunInCluster("rolekey cluster verify")},
		})
	}
	var out bytes.Buffer
	(&app{Out: &safetext.Writer{Out: &out}}).printStatusFindings(r, "node1")
	const want = "Problems found: 1.\nERROR: node3, node4: it differs\n  On this node:\n    rolekey ganeti sync\n  On node2:\n    rolekey cluster verify\n"
	if out.String() != want {
		t.Errorf("got:\n%s", &out)
	}
}
