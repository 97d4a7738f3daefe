package cli_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
	"rolekey/tools/cli"
)

var updateEndings = flag.Bool("update-endings", false, "write testdata/endings.txt again")

// Members are sorted, as in the golden file, which abbreviates these values.
const (
	lateNode  = `[{"node":"node3","rpc_until":"2026-11-22T14:03:12Z","ssh_until":null}]`
	openEntry = `[{"credential":"ssh-key","detail":"line 7","holder":{"kind":"person","name":"eve"},"id":"a1","node":"node4",` +
		`"reason":"unmanaged-line","remedy":"delete it","severity":"open","until":null}]`
)

// jobEndings are the ways in which a job without stored findings can end.
var jobEndings = map[string]cannedMaster{
	"complete":    {},
	"unreachable": {"unreachable": lateNode},
	"remaining":   {"remaining": openEntry},
	"warning":     {"log": `[[1,[0,0],"message"," - WARNING: a hook failed"]]`},
	"failed":      {"status": `"error"`, "error": `"it broke"`, "unreachable": lateNode},
}

// resultEndings are those that only the jobs of resultCommands have.
var resultEndings = map[string]cannedMaster{
	"incomplete": {"opresult": `[[["incomplete","node4"]]]`, "remaining": openEntry},
	"person":     {"opresult": `[[["incomplete","person eve"]]]`},
	"not locked": {"opresult": `[[["not_locked","node4"]]]`},
	"rotation":   {"opresult": `[[["rotation_waits","etcd waits for node4"]]]`},
}

var resultCommands = []string{
	"gnt-cluster admin add eve --ssh-key @key --json", "gnt-cluster admin modify eve --until never --json",
	"gnt-cluster admin remove eve --json", "gnt-cluster admin apply @team --json",
	"gnt-cluster modify --candidate-pool-size 3 --json", "gnt-cluster modify --autolock=no --json", "gnt-cluster unlock-key new",
	"gnt-cluster renew-crypto --all --force --json", "gnt-cluster renew-crypto --resume",
	"gnt-node modify --offline=yes node2 --json", "gnt-node promote node2 --json", "gnt-node demote node2 node5 --json",
	"gnt-node remove node2 --json", "gnt-node add-tags node2 db --json", "gnt-node remove-tags node2 db --json",
	"gnt-job wait 7", "gnt-job watch 7 --json",
}

var jobCommands = append([]string{
	"gnt-cluster redist-conf --json", "gnt-cluster rename other.example --force --json",
	"gnt-cluster add-tags db --json", "gnt-cluster remove-tags db --json", "gnt-cluster admin add eve --csr @csr --json",
	"gnt-cluster grants apply @grants --json", "gnt-cluster grants confirm --yes-do-it --json",
	"gnt-cluster file set f @grants --json", "gnt-cluster secret remove s --json",
	"gnt-node add --readd node2 --json", "gnt-node rename node2 node9 --json", "gnt-node accept-host-keys node2 --force --json",
}, resultCommands...)

var (
	planWithoutJob = cannedMaster{"PUT /2/grants": `{"changed":true,"nodes":[{"node":"node3"}],"warnings":["the queue is full"]}`}
	unchangedTeam  = map[string]cannedMaster{
		"unchanged":              {"PUT /2/team": `{}`},
		"unchanged, unreachable": {"PUT /2/team": `{"unreachable":` + lateNode + `}`},
		"unchanged, remaining":   {"PUT /2/team": `{"findings":[{"text":"it stays"}],"remaining":` + openEntry + `}`},
	}
)

// otherEndings are those of single commands.
var otherEndings = map[string]map[string]cannedMaster{
	"gnt-cluster admin apply @team --json":              unchangedTeam,
	"gnt-cluster admin apply @team --dry-run --json":    unchangedTeam,
	"gnt-cluster grants apply @grants --json":           {"no job": planWithoutJob},
	"gnt-cluster grants apply @grants --dry-run --json": {"no job": planWithoutJob},
	"gnt-cluster grants apply @grants --submit --json":  {"unreachable": {"unreachable": lateNode}},
	"gnt-cluster admin add eve --csr @csr --json":       {"no job": {"PUT /2/administrators/eve": `{"revoked":{}}`}},
	"gnt-cluster admin remove eve --submit --json":      {"unreachable": {"unreachable": lateNode}},
	"gnt-cluster admin remove eve --dry-run --json":     {"remaining": {"remaining": openEntry}},
	"gnt-cluster admin remove eve --kill-processes --json": {
		"carried out": {"opresult": `[[["option","kill-processes"]]]`},
	},
	"gnt-cluster admin found --json": {
		"silent":  {"GET /2/root-keys": `{"problems":[{"node":"node3","problem":"down"}]}`},
		"offline": {"GET /2/root-keys": `{"offline":["node3"]}`},
	},
	"gnt-cluster admin list --node node2 --json": {
		"current": {"GET /2/nodes/node2/root-access": `{"node":"node2","current":true}`},
		"behind":  {"GET /2/nodes/node2/root-access": `{"node":"node2","problem":"down"}`},
	},
	"gnt-cluster sessions --json":  {"silent": {"GET /2/sessions": `{"problems":[{"node":"node3","problem":"down"}]}`}},
	"gnt-cluster remaining --json": {"remaining": {"GET /2/remaining": `{"remaining":` + openEntry + `}`}},
	"gnt-cluster suspended --json": {
		"not recorded": {"GET /2/suspended": `{}`},
		"unheard":      {"GET /2/suspended": `{"recorded":true,"unheard":["node3"]}`},
		"suspended":    {"GET /2/suspended": `{"recorded":true,"entries":[{"holder":"person","name":"eve"}]}`},
	},
}

// TestReleasedEndings compares the exit code and the JSON of each command, for each way of being
// incomplete, with the golden file. That file may gain members, but must lose none.
func TestReleasedEndings(t *testing.T) {
	suite.Require(t, suite.Slow)
	var got []string
	record := func(command string, endings map[string]cannedMaster) {
		for name, master := range endings {
			t.Run("", func(t *testing.T) {
				code, stdout, stderr := master.runCommand(t, command)
				if code == 1 && name != "failed" {
					t.Errorf("%s (%s): %s", command, name, stderr)
				}
				line := fmt.Sprintf("%s (%s): exit %d", command, name, code)
				if strings.HasSuffix(command, "--json") {
					line += formatReleasedMembers(t, stdout)
				}
				if stderr == "" {
					line += " quiet"
				}
				got = append(got, line)
			})
		}
	}
	for _, command := range jobCommands {
		record(command, jobEndings)
	}
	for _, command := range resultCommands {
		record(command, resultEndings)
	}
	for _, command := range slices.Sorted(maps.Keys(otherEndings)) {
		record(command, otherEndings[command])
	}
	slices.Sort(got)
	compareEndings(t, got)
}

func compareEndings(t *testing.T, got []string) {
	const path = "testdata/endings.txt"
	if *updateEndings {
		if err := os.WriteFile(path, []byte(strings.Join(got, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	want := strings.Split(strings.TrimSpace(string(text)), "\n")
	if len(got) != len(want) {
		t.Fatalf("%d cases, want %d", len(got), len(want))
	}
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("\n got %s\nwant %s", got[i], want[i])
		}
	}
}

// formatReleasedMembers returns objects in one line, without the member findings, whose texts may change.
func formatReleasedMembers(t *testing.T, objects string) (line string) {
	for d := json.NewDecoder(strings.NewReader(objects)); d.More(); {
		var object map[string]any
		if err := d.Decode(&object); err != nil {
			t.Fatalf("%v: %s", err, objects)
		}
		delete(object, "findings")
		text, err := json.Marshal(object)
		if err != nil {
			t.Fatal(err)
		}
		line += " " + strings.NewReplacer(lateNode, "LATE", openEntry, "OPEN").Replace(string(text))
	}
	return line
}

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
