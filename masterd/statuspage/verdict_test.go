package statuspage

import (
	"strings"
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/health"
	"rolekey/masterd/state/statetest"
)

func TestMachineThatIsDownIsOneProblem(t *testing.T) {
	f := newField(t)
	f.edit(2, func(c *health.Contact) { c.Failed, c.Error = true, "connection refused" })
	f.build()

	restart := finding.RunOnNode(statetest.Name(2), "systemctl restart rolekey-noded").WithCondition("if the machine runs")
	key := remaining.Entry{
		Holder: remaining.Holder{Kind: remaining.Person, Name: "bob"}, Node: statetest.Name(2), Severity: remaining.Open,
		Credential: remaining.SSHKey, Reason: remaining.Unreachable, Remedies: []finding.Remedy{restart},
	}
	disk := key
	disk.Credential = remaining.RecipientKey
	disk.Reason = remaining.OldLock
	f.Health.Remaining = remaining.List{key, disk}

	s := Build(&f.Facts)
	for reader, s := range map[string]*Status{"admin": s, "reader": s.ForReaders()} {
		first := s.Findings[0]
		if s.Headline != "1 problem needs attention." || len(first.Facts) != 2 || !first.Facts[1].Lasting {
			t.Fatalf("%s: the page says %q, and begins with %+v", reader, s.Headline, first)
		}
		if namesBob := strings.Contains(first.Facts[0].Text, "bob"); namesBob != (reader == "admin") {
			t.Errorf("%s: the first fact is %q", reader, first.Facts[0].Text)
		}

		restarts := 0
		for _, shown := range s.Findings {
			for _, step := range shown.Remedies {
				restarts += strings.Count(step.Command, restart.Command)
			}
		}
		if restarts != 1 {
			t.Errorf("%s: the page advises %d restarts, want 1", reader, restarts)
		}
	}
}
