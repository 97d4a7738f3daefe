package health

import (
	"time"

	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
)

// CodeRotation is the finding code for an unfinished rotation of a service CA.
const CodeRotation finding.Code = "rotation"

// DescribeRotation returns the finding for an unfinished CA rotation. It contains no text supplied by a
// node. Rotations that need no action all get the same text and no details, so that they are displayed
// on one line.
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

// RateRotation returns the severity of an unfinished CA rotation. "gnt-cluster verify" uses the same
// severity.
func RateRotation(r grants.Rotation, now time.Time) finding.Severity {
	switch {
	case r.Recovered || r.IsOverdue(now):
		return finding.Error
	case r.Exposed || r.NeedsStep || r.IsStuck():
		return finding.Warning
	}
	return finding.Busy
}

// MeasureWait returns how long the rotation of the given service CA has been in progress, or zero if
// the CA is not being rotated.
func (f *Facts) MeasureWait(authority string) time.Duration {
	for _, r := range f.Rotations {
		if r.Authority == authority {
			return max(f.Now.Sub(r.Since), time.Second)
		}
	}
	return 0
}
