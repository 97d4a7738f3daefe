package jobend

import (
	"strings"
	"testing"

	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/tools/internal/output"
)

func TestOnlyUsualConsequencesAreAbridged(t *testing.T) {
	type row struct {
		change               func(*Ending, *finding.Finding)
		hasRemedies, hasDate bool
	}
	for name, c := range map[string]row{
		"an expiry":         {func(*Ending, *finding.Finding) {}, false, true},
		"an offline node":   {func(_ *Ending, f *finding.Finding) { f.Code = "remaining-offline" }, false, true},
		"a removed machine": {func(_ *Ending, f *finding.Finding) { f.Code = "remaining-removed-machine" }, false, false},
		"a rotation": {func(_ *Ending, f *finding.Finding) {
			f.Code = "roots-rotating"
			f.Subjects = finding.About(finding.KindAuthority, "web")
		}, false, true},
		"a stuck rotation": {func(_ *Ending, f *finding.Finding) {
			f.Code = "roots-rotating"
			f.Subjects[0].Detail = "waits for n3"
		}, true, true},
		"open":            {func(_ *Ending, f *finding.Finding) { f.Advisory = false }, true, true},
		"no end":          {func(_ *Ending, f *finding.Finding) { f.Until = nil }, true, false},
		"an unknown code": {func(_ *Ending, f *finding.Finding) { f.Code = "new" }, true, true},
		"a pipe":          {func(e *Ending, _ *finding.Finding) { e.IsTerminal = false }, true, true},
		"a dry run":       {func(e *Ending, _ *finding.Finding) { e.DryRun = true }, true, true},
		"another command": {func(e *Ending, _ *finding.Finding) { e.ChangesNode = false }, true, true},
	} {
		f := makeAccess(remaining.OnlyExpires, remaining.Certificate, atHour(2))
		f.Advisory = true
		e := Ending{IsTerminal: true, ChangesNode: true}
		c.change(&e, &f)
		e.Job = Job{ID: 7, Findings: finding.List{f}}

		got, _ := renderForScript(t, e)
		got = LocalizeTimes(got)
		for text, want := range map[string]bool{
			f.Text:                        true,
			"systemctl restart":           c.hasRemedies,
			"gnt-job info 7":              !c.hasRemedies,
			output.FormatTime(*atHour(2)): c.hasDate,
		} {
			if strings.Contains(got, text) != want {
				t.Errorf("%s: has %q: got %t, want %t:\n%s", name, text, !want, want, got)
			}
		}
	}
}

func TestAdviceThatWasFollowedIsReplaced(t *testing.T) {
	e := demoteWithNodeDown()
	e.IsTerminal = false
	e.Job.ReplaceAdvice("gnt-node add --readd n3", finding.RunOnNode("n3", "noded join -"))

	if got, _ := renderForScript(t, e); strings.Contains(got, "--readd") || !strings.Contains(got, "noded join -") {
		t.Errorf("got\n%s\nwant noded join in place of --readd", got)
	}
}
