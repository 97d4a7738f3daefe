package auditlog

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"rolekey/internal/report/finding"
)

func TestEveryGapIsPrintedWithAPeriod(t *testing.T) {
	f := finding.Finding{Code: finding.AuditGap, Severity: finding.Unknown, Advisory: true, Text: "lines were lost"}
	for i := range 100 {
		since := testDay.Add(time.Duration(i) * time.Minute)
		f.Subjects = append(f.Subjects, finding.Subject{
			Kind: finding.KindNode, Name: fmt.Sprintf("n%02d", i), Detail: fmt.Sprint("period ", i), Since: since, Until: since.Add(time.Millisecond),
		})
	}

	lines := formatGaps(finding.List{f}, finding.Reader{})
	last := lines[len(lines)-1]
	const common = "n99: at times since 2027-03-01T00:10:00Z until 2027-03-01T01:39:01Z; --json has each period"
	if len(lines) != 12 || lines[10] != "  - n09: period 9" || !strings.HasPrefix(last, "  - n10, n11, ") || !strings.HasSuffix(last, common) {
		t.Errorf("got:\n%s\nwant ten periods, and one for the other nodes", strings.Join(lines, "\n"))
	}

	f.Subjects[50].Since, f.Subjects[60].Until = time.Time{}, time.Time{}
	if lines := formatGaps(finding.List{f}, finding.Reader{}); !strings.Contains(lines[11], "n99: at times; ") {
		t.Errorf("got %s, want a period without bounds", lines[11])
	}
}
