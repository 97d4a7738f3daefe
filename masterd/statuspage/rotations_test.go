package statuspage

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/health"
)

// TestRotationOnPage: the page is not green during a rotation, and shows nothing that a node says.
func TestRotationOnPage(t *testing.T) {
	for name, c := range map[string]struct {
		rotation grants.Rotation
		waited   time.Duration
		level    Level
		text     string
	}{
		"automatically":    {grants.Rotation{}, time.Hour, LevelBusy, "authority etcd: the rotation continues automatically"},
		"manual":           {grants.Rotation{NeedsStep: true}, time.Hour, LevelWarning, "authority etcd: the rotation is not finished"},
		"after a demotion": {grants.Rotation{Exposed: true}, time.Hour, LevelWarning, "authority etcd: the rotation is not finished"},
		"for a day":        {grants.Rotation{}, grants.RotationOverdue, LevelError, "authority etcd: the rotation has waited for more than a day"},
	} {
		f, r := newField(t), c.rotation
		f.build()
		r.Authority, r.Since, r.Command = "etcd", f.Now.Add(-c.waited), "the command"
		r.Awaited = []grants.Awaited{{Node: "node4", Grant: "peer", Unit: "etcd.service", Reason: "alice"}}
		facts := f.Health.Facts
		facts.Rotations = []grants.Rotation{r}
		f.Health = health.Assess(facts)
		s := Build(&f.Facts).ForReaders()
		text := fmt.Sprint(s.Findings)
		if s.Level != c.level || !strings.Contains(text, c.text) || strings.Contains(text, "alice") {
			t.Errorf("%s: %s: %s", name, s.Level, text)
		}
		if c.level != LevelBusy && (!strings.Contains(text, r.Command) || !strings.Contains(text, "etcd.service on node4")) {
			t.Errorf("%s: no command or no service in %s", name, text)
		}
	}
}
