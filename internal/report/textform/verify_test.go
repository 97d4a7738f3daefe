package textform

import (
	"slices"
	"testing"

	"rolekey/internal/report/finding"
)

func TestVerifyRowsKeepTheirForm(t *testing.T) {
	for line, row := range map[string]VerifyRow{
		"  - ERROR:ENODESSH:node:n1:a: b":        {Level: VerifyError, Code: "ENODESSH", Object: "node", Name: "n1", Text: "a: b"},
		"  - REPAIRED:ENODEMAP:cluster:None:a":   {Level: VerifyRepaired, Code: "ENODEMAP", Object: "cluster", Name: "None", Text: "a"},
		"  - WARNING: administrator alice: a: b": {Level: VerifyWarning, Object: "administrator", Name: "alice", Text: "a: b"},
		"  - ERROR: cluster : a":                 {Level: VerifyError, Object: "cluster", Text: "a"},
	} {
		if got := row.FormatLine(row.Code != ""); got != line {
			t.Errorf("wrote %q, want %q", got, line)
		}
		var log VerifyLog
		if !log.AddLine(line) || log.Rows[0] != row {
			t.Errorf("read %q as %+v", line, log.Rows)
		}
	}
}

func TestParseVerifyLog(t *testing.T) {
	var got []string
	for _, f := range ParseVerifyLog([]string{
		"* Verifying", "  - WARNING: administrator alice: expires", "    remedy: extend it", "  - NOTICE: - ERROR: no row",
		"  - ERROR:ECLUSTERCFG:cluster:None:broken", "  - ERROR: in no known form",
		"* Summary", "  2 errors of the cluster, 1 warning.", "  Worst: cluster: broken", "  What to do: mend it",
	}) {
		got = append(got, finding.Reader{}.FormatLines(f)...)
	}
	want := []string{
		"WARNING: person alice: expires", "  Advice: extend it.", "ERROR: broken", "  Advice: mend it.", "ERROR: in no known form",
		"NOTICE: 2 errors of the cluster, 1 warning",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
