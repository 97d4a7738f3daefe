package clocks

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
)

// The codes of findings about clocks.
const (
	CodeWrong  finding.Code = "wrong-clock"   // a clock differs from most others by more than is allowed
	CodeDiffer finding.Code = "clocks-differ" // clocks differ within the allowed range, or it is unclear which is wrong
)

// ListFindings returns a finding for each clock that differs from most others. If the remaining clocks
// still differ among themselves, it adds a finding that blames no node. A difference above MinAllowance
// is a warning, and one above allowance is an error. now is the local time. The findings contain no
// text supplied by a node.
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

// ReportLapse returns a finding that the given node's clock may be far ahead. It is used when two
// symptoms occur together. The node's own certificate appears to have expired too long ago for a
// renewal, and the node cannot read any other clock. A wrong clock explains the second symptom too,
// because the node would reject all other nodes' certificates as expired.
func ReportLapse(node cluster.Name, now, expiry time.Time) finding.Finding {
	return finding.Finding{
		Code:     CodeDiffer,
		Severity: finding.Error,
		Text: "the clock of " + string(node) + " shows " + FormatTime(now) + ", long after the end of its certificate at " + FormatTime(expiry) +
			", and no other clock can be read from there",
		Remedies: []finding.Remedy{AdviseStep(node).WithCondition("if that date is wrong, before anything else")},
	}
}

// SelectFindings returns the findings in list that are about clocks.
func SelectFindings(list finding.List) finding.List { return list.SelectCode(CodeWrong, CodeDiffer) }

// StepCommand is the shell command that sets the clock by NTP at once, on a machine with chrony or with
// systemd-timesyncd. The latter has no such order, but steps a wrong clock when it starts.
const StepCommand = "chronyc makestep 2>/dev/null || systemctl restart systemd-timesyncd"

// AdviseStep returns the remedy for a wrong clock.
func AdviseStep(node cluster.Name) finding.Remedy {
	return finding.RunOnNode(node, StepCommand).WithCondition("to set the clock with chrony or systemd-timesyncd")
}

// consoleRemedy explains how to reach a node whose clock is far ahead. Such a node considers all of the
// cluster's SSH keys expired.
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
		Remedies: []finding.Remedy{
			finding.GiveAdvice("compare these times with a clock that you trust"),
			finding.RunOnNode("", StepCommand).WithCondition("then, on each node that is wrong"),
		},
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
