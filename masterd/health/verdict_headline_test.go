package health

import (
	"strings"
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
)

func TestLastingGapsKeepTheHeadline(t *testing.T) {
	w := newWorld(t)
	w.NotChecked = finding.List{remaining.DescribeUnchecked("a directory of accounts", nil)}
	w.HasOnlyLastingGaps = true
	if v, _ := JudgeCluster(Assess(w.Facts)); !strings.HasPrefix(v.Headline, "All is well") {
		t.Errorf("got %q, want that all is well", v.Headline)
	}
}
