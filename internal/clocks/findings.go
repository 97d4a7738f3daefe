package clocks

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
)

// The codes of findings about clocks.
const (
	CodeWrong  finding.Code = "wrong-clock"   // a clock differs from most others by more than the allowance
	CodeDiffer finding.Code = "clocks-differ" // the difference is smaller, or no clock can be blamed
)

// ListFindings returns a finding for each clock that differs from most others, and one without
// subjects if the remaining clocks still differ. A difference is a warning above MinAllowance, and
// an error above the allowance. now is the observer's time. No text comes from a node.
func ListFindings(readings []Reading, allowance time.Duration, now time.Time) (list finding.List) {
	near := Compare(readings, MinAllowance)
	if !near.Differ {
		return nil
	}

	far := Compare(readings, allowance)
	blamed := map[Reading]bool{}
	for _, r := range far.Wrong {
		list = append(list, far.blameClock(r, now))
		blamed[r] = true
	}
	for _, r := range near.Wrong {
		if !blamed[r] {
			list = append(list, lowerToWarning(near.blameClock(r, now)))
			blamed[r] = true
		}
	}

	rest := slices.DeleteFunc(near.Readings, func(r Reading) bool { return blamed[r] })
	if c := Compare(rest, allowance); c.Differ {
		list = append(list, c.reportDifference(now))
	} else if c := Compare(rest, MinAllowance); c.Differ {
		list = append(list, lowerToWarning(c.reportDifference(now)))
	}
	return list
}

// ReportLapse is for a node that can read no other clock, and by whose clock its own certificate has
// expired too long ago for a renewal. If that clock is wrong, the node refuses all others for the same reason.
func ReportLapse(node cluster.Name, now, expiry time.Time) finding.Finding {
	return finding.Finding{
		Code:     CodeDiffer,
		Severity: finding.Error,
		Text: "the clock of " + string(node) + " shows " + FormatTime(now) + ", long after the end of its certificate at " + FormatTime(expiry) +
			", and no other clock can be read from there",
		Remedies: []finding.Remedy{AdviseStep(node).WithCondition("if that date is wrong, before anything else")},
	}
}

// SelectFindings returns the findings that ListFindings has made.
func SelectFindings(list finding.List) finding.List { return list.SelectCode(CodeWrong, CodeDiffer) }

// AdviseStep returns the remedy for a wrong clock.
func AdviseStep(node cluster.Name) finding.Remedy {
	return finding.RunOnNode(node, "chronyc makestep").WithCondition("to set the clock by NTP")
}

// consoleRemedy is needed because, for a clock that is far ahead, all SSH keys of the cluster have expired.
var consoleRemedy = finding.GiveAdvice("log in at the console, or with your emergency key").WithCondition("if the node refuses your SSH key")

func (c Comparison) blameClock(r Reading, now time.Time) finding.Finding {
	f := finding.Finding{
		Code:     CodeWrong,
		Severity: finding.Error,
		Text:     "the clock differs from most others",
		Subjects: finding.AboutNode(r.Node, "it "+c.DescribeWrong(r, now)),
		Remedies: []finding.Remedy{AdviseStep(r.Node)},
	}
	if r.Offset-c.Common.Offset > MaxAllowance {
		f.Remedies = append(f.Remedies, consoleRemedy)
	}
	return f
}

func (c Comparison) reportDifference(now time.Time) finding.Finding {
	f := finding.Finding{
		Code:     CodeDiffer,
		Severity: finding.Error,
		Text:     undecided + c.DescribeTimes(now),
		Remedies: []finding.Remedy{finding.GiveAdvice("compare these times with a clock that you trust, and run chronyc makestep on each node that is wrong")},
	}
	if c.Readings[len(c.Readings)-1].Offset-c.Readings[0].Offset > MaxAllowance {
		f.Remedies = append(f.Remedies, consoleRemedy)
	}
	return f
}

func lowerToWarning(f finding.Finding) finding.Finding {
	f.Code, f.Severity = CodeDiffer, finding.Warning
	return f
}
