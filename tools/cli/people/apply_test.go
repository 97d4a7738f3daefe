package people

import (
	"strings"
	"testing"
	"time"

	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
)

func TestUnchangedTeamNamesWhatIsOpen(t *testing.T) {
	entry := func(s remaining.Severity) remaining.List { return remaining.List{{Node: "node2", Severity: s}} }
	for name, c := range map[string]struct {
		plan    wire.TeamPlan
		pending bool
	}{
		"nothing":     {},
		"only listed": {plan: wire.TeamPlan{Remaining: entry(remaining.Listed)}},
		"open":        {wire.TeamPlan{Remaining: entry(remaining.Open)}, true},
		"behind":      {wire.TeamPlan{Unreachable: []wire.Unreachable{{Node: "node2"}}}, true},
	} {
		c.plan.Findings = c.plan.Remaining.ListLaterFindings()
		var out strings.Builder
		a := &core.App{Out: &out, Err: &out, Notes: &out, Now: time.Now}
		if err := reportUnchangedTeam(t.Context(), a, teamApplied{TeamPlan: c.plan}, core.Submission{}); (err != nil) != c.pending {
			t.Errorf("%s: %v", name, err)
		}
	}
}
