package health

import (
	"time"

	"rolekey/internal/finding"
	"rolekey/internal/grants"
)

// CodeRotation is the code of an unfinished rotation.
const CodeRotation finding.Code = "rotation"

// DescribeRotation returns a rotation as a finding without any text from a node. Those that need no
// action have one text and no details, so they share a line.
func DescribeRotation(r grants.Rotation, now time.Time) finding.Finding {
	f := finding.Finding{Code: CodeRotation, Severity: RateRotation(r, now), Subjects: finding.About(finding.KindAuthority, r.Authority)}
	switch {
	case f.Severity == finding.Busy:
		f.Text, f.Advisory = "the rotation continues automatically", true
		return f
	case r.IsOverdue(now):
		f.Text = "the rotation has waited for more than a day"
	case r.Exposed:
		f.Text = "the rotation is not finished, and somebody who is no master candidate may know the old key"
	case r.IsStuck():
		f.Text = "the rotation cannot continue by itself"
	default:
		f.Text = "the rotation is not finished"
	}
	f.Subjects[0].Detail, f.Remedies = r.SummarizeWait(), r.ListRemedies()
	return f
}

// RateRotation returns the level of an unfinished rotation. Verify gives it the same.
func RateRotation(r grants.Rotation, now time.Time) finding.Severity {
	switch {
	case r.Recovered || r.IsOverdue(now):
		return finding.Error
	case r.Exposed || r.NeedsStep || r.IsStuck():
		return finding.Warning
	}
	return finding.Busy
}

// MeasureWait returns how long the rotation of an authority has lasted; zero if there is none.
func (f *Facts) MeasureWait(authority string) time.Duration {
	for _, r := range f.Rotations {
		if r.Authority == authority {
			return max(f.Now.Sub(r.Since), time.Second)
		}
	}
	return 0
}
