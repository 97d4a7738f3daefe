package auditlog

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/report/audit"
	"rolekey/masterd/state"
)

// findConstants returns the values of the string constants that match a pattern in some source files.
func findConstants(t *testing.T, files, declaration string) (values []string) {
	t.Helper()
	paths, _ := filepath.Glob("../../../" + files)
	pattern := regexp.MustCompile(`(?m)^(?:\t|const )` + declaration + ` += "([^"]+)"`)
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range pattern.FindAllSubmatch(text, -1) {
			values = append(values, string(match[1]))
		}
	}
	if len(values) < 40 {
		t.Fatalf("%s has only the constants %q", files, values)
	}
	return values
}

func TestEveryActAndChangeHasWords(t *testing.T) {
	for _, act := range findConstants(t, "internal/report/audit/acts.go", `\w+ +Act`) {
		if _, err := parseAct(act); err != nil {
			t.Errorf("add the event %s to actTemplates in words.go", act)
		}
	}

	haveOwnActs := []string{
		state.KindJoinTokenCreate, state.KindJoinTokenRevoke, state.KindJoinTokenSpent, state.KindNodeAdmit, state.KindJobSubmit, state.KindJobUpdate,
	}
	for _, kind := range findConstants(t, "masterd/state/*.go", `Kind\w+`) {
		if changeTemplates[kind] == "" && !slices.Contains(haveOwnActs, kind) {
			t.Errorf("add the change %s to changeTemplates in words.go", kind)
		}
	}
}

// TestTemplatesAreWellFormed: every template uses only fields that exist, and shows a failure and a count.
func TestTemplatesAreWellFormed(t *testing.T) {
	var lines []audit.Line
	for act := range actTemplates {
		lines = append(lines, audit.Line{Act: act, Op: "o"})
	}
	for kind := range changeTemplates {
		lines = append(lines, audit.Line{Act: audit.ChangeCommitted, Op: kind})
	}
	for _, l := range lines {
		l.Outcome, l.Code, l.Count = audit.Refused, "forbidden", 77
		if got := describeEvent(&l); !strings.Contains(got, "(refused: forbidden)") || !strings.Contains(got, "77") || strings.ContainsAny(got, "{}[]/") {
			t.Errorf("%s %s: %q", l.Act, l.Op, got)
		}
	}

	templates := []string{unknownAct}
	for _, l := range lines {
		templates = append(templates, chooseTemplate(&l))
	}
	for _, v := range variants {
		templates = append(templates, "{"+v.field+"}"+v.template)
	}
	full := audit.Line{Act: "a", Outcome: "o", Daemon: "d", Person: "p", Remote: "r", Op: "o", Target: "t", Count: 1, After: audit.Values{"k": "v"}}
	for _, match := range regexp.MustCompile(`\{(\w+)\}`).FindAllStringSubmatch(strings.Join(templates, ""), -1) {
		if getField(&full, match[1]) == "" {
			t.Errorf("a template has the unknown field %s", match[0])
		}
	}
}

func TestDescribeEvent(t *testing.T) {
	for _, c := range []struct{ line, who, what string }{
		{
			`"act":"ssh_login","person":"bob","remote":"192.0.2.7:50","op":"publickey","after":{"key":"SHA256:b"},"count":12`,
			"bob", "logged in over SSH from 192.0.2.7:50 with SHA256:b; 12 earlier logins not logged",
		},
		{`"act":"ssh_login","op":"password","count":1`, "unknown", "logged in over SSH with password; 1 earlier login not logged"},
		{
			`"act":"change_committed","actor":"root (local socket)","op":"node-change","target":"n3","before":{"role":"master-candidate"},"after":{"role":"regular"}`,
			"root", "demoted n3",
		},
		{
			`"act":"change_committed","actor":"root (local socket)","person":"alice","op":"admin","target":"bob","after":{"administrator":"removed"}`,
			"alice", "removed the administrator bob",
		},
		{
			`"act":"change_committed","op":"params-change","before":{"a":"1","b":"2"},"after":{"a":"3","c":"4"}`,
			"-", "changed the cluster's settings: a 1 -> 3; b 2 -> none; c none -> 4",
		},
		{`"act":"change_committed","op":"node-certs identity","target":"n1"`, "-", "updated the certificates of n1"},
		{
			`"act":"change_committed","op":"node-remove","target":"n1","outcome":"failed","code":"no_quorum"`,
			"-", "could not remove the node n1 (failed: no_quorum)",
		},
		{`"act":"person_changed","person":"bob","target":"bob","op":"removed","peer_node":"u1"`, "-", "bob lost access"},
		{`"act":"rpc_served","daemon":"noded","op":"key-create","peer_node":"u1"`, "node n1", "called noded (key-create)"},
		{`"act":"sessions_ended","person":"bob","op":"key"`, "-", "closed an SSH connection of bob, because its key was revoked"},
		{
			`"act":"rpc_refused","daemon":"noded","op":"state","peer_node":"u2","outcome":"refused","code":"not_in_map","count":3`,
			"node u2", "could not call noded (state) (refused: not_in_map); 3 earlier refused calls not logged",
		},
		{
			`"act":"revoked_key_used","actor":"masterd","person":"bob","target":"n4","before":{"holder":"bob"},"after":{"from":"192.0.2.7"},"count":2`,
			"masterd", "found 2 logins to n4 with a revoked key of bob from 192.0.2.7",
		},
		{`"act":"deny","target":"{op}[(s)]","op":"x"`, "-", "locked {op}[(s)] out of this node"},

		// A later release wrote these lines.
		{`"act":"key_minted","target":"n1","after":{"bits":"9"},"count":2`, "-", "event key_minted on n1: bits none -> 9, count 2"},
		{`"act":"change_committed","op":"mint","target":"n1"`, "-", "made the change mint to n1"},
		{`"act":"backup","outcome":"postponed"`, "-", "could not make a backup (postponed)"},
	} {
		l := audit.Line{Outcome: audit.OK}
		if err := json.Unmarshal([]byte("{"+c.line+"}"), &l); err != nil {
			t.Fatal(err)
		}
		if who, what := nameCaller(&l, map[string]string{"u1": "n1"}), describeEvent(&l); who != c.who || what != c.what {
			t.Errorf("%s:\n got %s: %s\nwant %s: %s", c.line, who, what, c.who, c.what)
		}
	}
}
