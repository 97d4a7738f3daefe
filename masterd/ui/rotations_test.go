package ui

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/internal/health"
)

// TestRotationOnPage: the page is not green during a rotation, and shows nothing that a node says.
func TestRotationOnPage(t *testing.T) {
	for name, c := range map[string]struct {
		rotation grants.Rotation
		waited   time.Duration
		level    Level
		headline string
	}{
		"by itself":        {grants.Rotation{}, time.Hour, LevelBusy, "A change is on its way: authority etcd waits"},
		"manual":           {grants.Rotation{NeedsStep: true}, time.Hour, LevelWarning, "authority etcd is not finished"},
		"after a demotion": {grants.Rotation{Exposed: true}, time.Hour, LevelWarning, "authority etcd is not finished"},
		"for a day":        {grants.Rotation{}, grants.RotationOverdue, LevelError, "authority etcd has waited for more than a day"},
	} {
		f, r := newField(t), c.rotation
		f.build()
		r.Authority, r.Since, r.Command = "etcd", f.Now.Add(-c.waited), "the command"
		r.Awaited = []grants.Awaited{{Node: "node4", Grant: "peer", Unit: "etcd.service", Reason: "alice"}}
		facts := f.assessHealth().Facts
		facts.Rotations = []grants.Rotation{r}
		f.Health = health.Assess(facts)
		s := f.build().ForReaders()
		text := fmt.Sprint(s.Headline, s.Problems)
		if s.Level != c.level || !strings.Contains(s.Headline, c.headline) || !strings.Contains(text, "etcd.service on node4") || strings.Contains(text, "alice") {
			t.Errorf("%s: %s: %s", name, s.Level, text)
		}
		if c.level != LevelBusy && !strings.Contains(text, r.Command) {
			t.Errorf("%s: no command in %s", name, text)
		}
	}
}
