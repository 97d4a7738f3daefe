package textform

import (
	"testing"

	"rolekey/internal/report/finding"
)

func TestParseLinesOfJobs(t *testing.T) {
	for line, want := range map[string]string{
		" - WARNING: a hook failed":                    "warning|a hook failed",
		" - WARNING: With this change, node n deletes": "lost-files|With this change, node n deletes",
		" - NOTICE: it rotates":                        "notice|it rotates",
		" - RESULT: replace it":                        "result|RESULT: replace it",
		" - INFO: Dry run: would remove":               "result|INFO: Dry run: would remove",
		"warning: n is overruled":                      "result|warning: n is overruled",
		" - INFO: n says - WARNING: x":                 "",

		"effective on 1 of 2 nodes; n answers: x; offline and not counted: a":                     "spread|",
		"effective on 1 of 2 nodes that are online; offline and not counted: a, b; n unreachable": "spread|a, b",
	} {
		got := ""
		if f, ok := ParseJobLine(line); ok {
			got += string(f.Code) + "|" + f.Text
		}
		if text, ok := ParseResultLine(line); ok {
			got += "result|" + text
		}
		if offline, ok := ParsePropagation(line); ok {
			got += "spread|" + offline
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
}

func TestParseIncomplete(t *testing.T) {
	for _, c := range []struct {
		value, name string
		kind        finding.Kind
		omitted     int
	}{{"n1", "n1", finding.KindNode, 0}, {"person bob", "bob", finding.KindPerson, 0}, {"7 more nodes", "", "", 7}, {"the cluster", "", "", 0}} {
		if s, omitted := ParseIncomplete(c.value); s != (finding.Subject{Kind: c.kind, Name: c.name}) || omitted != c.omitted {
			t.Errorf("%q: %v, %d", c.value, s, omitted)
		}
	}
}

func TestParseRefusals(t *testing.T) {
	if got := ParseJobHint("no\nhint: try this", "no"); got != "try this" {
		t.Errorf("hint %q", got)
	}
	if !IsTeamOutdated("team.toml: the list of administrators has changed since the plan was made") {
		t.Error("an outdated plan is not recognized")
	}
	if !IsAlreadyMaster("n1 is already the master") {
		t.Error("the master is not recognized")
	}
}
