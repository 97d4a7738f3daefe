package cli_test

import (
	"strings"
	"testing"

	"rolekey/tools/cli"
)

// TestEveryCommandEndsByFindings: a kind of finding that no command knows sets the exit code, whatever
// its text says. It is in the JSON, and once on standard error.
func TestEveryCommandEndsByFindings(t *testing.T) {
	open := cannedMaster{
		"findings": `[{"code":"from-a-later-release","text":"all is well"}]`,
		"log":      `[[1,[0,0],"message"," - WARNING: all is well"]]`,
		"progress": `[{"text":"effective on 5 of 5 nodes"}]`,
	}
	advisory := cannedMaster{"findings": `[{"code":"incomplete","severity":"error","text":"not complete","advisory":true}]`}
	for _, command := range jobCommands {
		command = strings.Replace(command, "node2 node5", "node2", 1)
		code, stdout, stderr := open.runCommand(t, command)
		if code != cli.ExitPending {
			t.Errorf("%s: exit code %d", command, code)
		}
		if strings.Count(stderr, "all is well") != 1 || strings.Contains(stderr, "5 of 5") {
			t.Errorf("%s: standard error:\n%s", command, stderr)
		}
		if strings.HasSuffix(command, "--json") && !strings.Contains(stdout, `"from-a-later-release"`) {
			t.Errorf("%s: the JSON lacks the finding:\n%s", command, stdout)
		}
		if code, _, stderr := advisory.runCommand(t, command); code != cli.ExitOK {
			t.Errorf("%s: exit code %d for an advisory finding:\n%s", command, code, stderr)
		}
	}
}

func TestWarningsSurviveFailures(t *testing.T) {
	for name, m := range map[string]cannedMaster{
		"the job fails":            {"status": `"error"`, "findings": `[{"text":"a hook failed"}]`},
		"an old job fails":         {"status": `"error"`},
		"the job is canceled":      {"status": `"canceled"`, "findings": `[]`},
		"the command detaches":     {"status": `"running"`, "findings": `null`},
		"the result is unreadable": {"opresult": `[7]`},
	} {
		m["log"] = `[[1,[0,0],"message"," - WARNING: a hook failed"]]`
		if code, _, stderr := m.runCommand(t, "gnt-cluster admin remove eve"); code != cli.ExitFailed || strings.Count(stderr, "a hook failed") != 1 {
			t.Errorf("%s: exit code %d:\n%s", name, code, stderr)
		}
	}
}

func TestRemovalBeginsWithItsResult(t *testing.T) {
	m := cannedMaster{"opresult": `[[["ssh_key_removed","SHA256:x"]]]`}
	if _, stdout, _ := m.runCommand(t, "gnt-cluster admin remove eve --dry-run"); !strings.HasPrefix(stdout, "Would remove administrator eve\n") {
		t.Errorf("dry run:\n%s", stdout)
	}
	m["GET /2/nodes"] = `[{},{},{},{}]`
	m["findings"] = `[{"code":"remaining-offline","subjects":[{"kind":"node","name":"node3"},{"kind":"node","name":"node4"}]}]`
	const want = "Removed administrator eve (SSH key SHA256:x). Revoked access may still work on 2 of 4 nodes.\n"
	if _, _, stderr := m.runCommand(t, "gnt-cluster admin remove eve"); !strings.HasPrefix(stderr, want) {
		t.Errorf("standard error:\n%s", stderr)
	}
}
