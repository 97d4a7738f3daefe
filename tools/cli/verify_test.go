package cli

import (
	"encoding/json"
	"testing"

	"rolekey/internal/finding"
	"rolekey/internal/finding/legacy"
	"rolekey/masterd/state"
	"rolekey/tools/internal/cli/inspect"
)

// storeVerifyFindings returns a master whose verification has the result true, a log that says
// nothing, and one cause on two nodes.
func storeVerifyFindings(t *testing.T, severity finding.Severity) *machine {
	m := master(t, 3)
	m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelFindings})
	u := succeeds("true")
	u.Log = []state.LogLine{{Text: "* Verifying cluster config"}}
	for _, node := range []string{"node2", "node3"} {
		u.Findings = append(u.Findings, finding.Finding{
			Code: "ENODESSH", Severity: severity, Advisory: true, Subjects: finding.AboutNode(node, ""), Text: "the cause",
			Remedies: []finding.Remedy{finding.RunOnNode(node, "noded check")},
		})
	}
	u.Findings = append(u.Findings, legacy.MakeVerifySummary("The result."))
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
		var report inspect.VerifyReport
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
