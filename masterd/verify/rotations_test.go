package verify

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// rotating is a cluster whose master knows of a rotation once it has asked the nodes.
type rotating struct {
	*granted
	asked, fresh []grants.Rotation
}

func (f *rotating) Rotations() []grants.Rotation { return f.asked }

func (f *rotating) RefreshRotations(context.Context) []grants.Rotation {
	f.asked = f.fresh
	return f.asked
}

func (f *rotating) PreviewRotations(context.Context, *state.State) []grants.Rotation { return nil }

func TestRotationFindings(t *testing.T) {
	for name, c := range map[string]struct {
		rotation grants.Rotation
		waited   time.Duration
		want     string
	}{
		"automatically":      {grants.Rotation{}, time.Hour, "NOTICE"},
		"manual":             {grants.Rotation{NeedsStep: true}, time.Hour, "WARNING"},
		"after a demotion":   {grants.Rotation{Exposed: true}, grants.RotationOverdue - time.Second, "WARNING"},
		"for a day":          {grants.Rotation{}, grants.RotationOverdue, "ERROR"},
		"since the recovery": {grants.Rotation{Recovered: true}, 0, "ERROR"},
	} {
		f, r := &rotating{granted: newGranted(t)}, c.rotation
		r.Authority, r.Phase, r.Since, r.Command = "services", grants.PhaseTrust, f.lab.Now.Add(-c.waited), "the command"
		r.Awaited = []grants.Awaited{{Node: statetest.Name(4), Grant: "db", Unit: "postgresql.service", Reason: "it hangs"}}
		f.fresh = []grants.Rotation{r}
		var lines []string
		report, err := Run(t.Context(), f, f.view, json.RawMessage(f.opts), func() time.Time { return f.lab.Now }, func(line string) {
			if strings.HasPrefix(line, "  - ") && strings.Contains(line, "authority services") {
				lines = append(lines, line)
			}
		})
		switch {
		case err != nil || report.OK() != (c.want != "ERROR") || len(lines) != 1:
			t.Errorf("%s: %v, %q", name, err, lines)
		case !strings.HasPrefix(lines[0], "  - "+c.want) || !strings.Contains(lines[0], "postgresql.service on node4.lab.test (it hangs)"):
			t.Errorf("%s: %s", name, lines[0])
		case c.want != "NOTICE" && !strings.HasSuffix(report.Findings[0].Row.Remedy, r.Command):
			t.Errorf("%s: the remedy is %q", name, report.Findings[0].Row.Remedy)
		}
	}
}
