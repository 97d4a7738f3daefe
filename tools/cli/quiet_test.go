package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"rolekey/masterd/state"
)

// TestScriptsSeeResultsAndWarnings: only progress depends on a terminal.
func TestScriptsSeeResultsAndWarnings(t *testing.T) {
	m := master(t, 4)
	lasting := []string{"RESULT: replace the secrets", "INFO: Dry run: would remove", "WARNING: a key still works"}
	log := []state.LogLine{{Text: " - INFO: progress"}}
	for _, text := range lasting {
		log = append(log, state.LogLine{Text: " - " + text})
	}
	m.ends(state.JobUpdate{Status: state.JobSuccess, Log: log})
	r := m.script(Node, "remove", "node4")
	if r.err != strings.Join(lasting, "\n")+"\n" {
		t.Errorf("standard output %q, standard error %q", r.out, r.err)
	}
	if r := m.script(Node, "remove", "node3", "--json"); !json.Valid([]byte(r.out)) || !strings.Contains(r.err, lasting[2]) {
		t.Errorf("--json: standard output %q, standard error %q", r.out, r.err)
	}
}

// TestScriptsSeeNoNotes: cron, monitoring and many scripts treat any text on standard error
// as a failure.
func TestScriptsSeeNoNotes(t *testing.T) {
	m := master(t, 4)
	log := []state.LogLine{{Text: "Auto-promoting node to master candidate"}}
	m.ends(state.JobUpdate{Status: state.JobSuccess, OpResult: []json.RawMessage{json.RawMessage(`[["drained","True"]]`)}, Log: log})
	for _, tc := range []struct {
		p    Program
		args []string
	}{
		{Node, []string{"modify", "-D", "yes", "node3"}},
		{Node, []string{"add", "node9.lab.test"}},
		{Node, []string{"remove", "node4"}},
		{Cluster, []string{"map"}},
		{Cluster, []string{"verify"}},
	} {
		if r := m.script(tc.p, tc.args...); r.code != ExitOK || r.err != "" {
			t.Errorf("%v: exit code %d, standard error %q", tc.args, r.code, r.err)
		}
		if tc.args[0] == "modify" {
			if r := m.run(tc.p, tc.args...); r.err == "" {
				t.Error("people are told nothing")
			}
		}
	}
}
