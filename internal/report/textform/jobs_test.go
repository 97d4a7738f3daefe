package textform

import (
	"testing"

	"rolekey/internal/report/finding"
)

func TestFormsOfJobs(t *testing.T) {
	lost := finding.Finding{Code: "lost-files", Subjects: finding.AboutNode("n", "why"), Text: "deletes files"}
	for _, c := range [][2]string{
		{FormatJobLine(finding.Finding{Severity: finding.Error}, "text"), " - WARNING: text"},
		{FormatJobLine(finding.Finding{Severity: finding.OK, Advisory: true}, "text"), " - NOTICE: text"},
		{FormatJobLine(lost, "text"), " - WARNING: With this change, node n deletes files: why"},
		{FormatIncompletePerson("bob"), "person bob"},
		{FormatCanceledBy(7), " - WARNING: Job 7, a revocation by root on the master, has canceled this job"},
		{FormatPropagation(1, 2) + FormatLateNode("n", "", "", "bounds"), "effective on 1 of 2 nodes; n unreachable, bounds"},
		{TrimNotePrefix("warning: text"), "text"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
	if line := FormatJobLine(finding.Finding{People: []string{"bob"}}, "any words"); !MentionsPerson(line) {
		t.Errorf("readers would see %q", line)
	}
}
