package auditlog

import (
	"context"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
)

// incompleteVerdict introduces the findings of a search that has not covered all logs.
const incompleteVerdict = "The answer is incomplete."

// maxGapDetails is the largest number of periods that are printed one by one for each cause of gaps.
const maxGapDetails = 10

// endSearch prints the findings of a search, and the document if the user has asked for JSON. It returns the error
// for the exit status. isEmpty means that the search has found nothing.
//
// Unlike the findings of a change, a gap is printed with all its subjects, and none of them lacks a period.
func endSearch[T any](ctx context.Context, a *core.App, document map[string][]T, findings finding.List, isEmpty bool) error {
	ending := jobresult.Ending{JSON: document, Verdict: incompleteVerdict}
	for _, f := range findings {
		// A notice is left to End, which prints it only on a terminal, unless it may explain an empty answer.
		isNotice := f.Severity.Rank() <= finding.Busy.Rank()
		if f.Code == finding.AuditGap && f.Advisory && (isEmpty || !isNotice) {
			ending.Printed = append(ending.Printed, f)
		} else {
			ending.Findings = append(ending.Findings, f)
		}
	}

	if len(ending.Printed) > 0 {
		for _, line := range formatGaps(ending.Printed, a.DescribeReader(ctx)) {
			a.PrintWarning("%s", line)
		}
	}
	return a.End(ctx, ending)
}

// formatGaps returns the lines for findings about gaps.
func formatGaps(gaps finding.List, reader finding.Reader) []string {
	groups := gaps.GroupByCause()
	for i := range groups {
		groups[i].Subjects = limitDetails(groups[i].Subjects)
	}
	return jobresult.FormatInFull(groups, reader)
}

// limitDetails returns the subjects with at most maxGapDetails of their own details. The other subjects get one
// common detail, whose period covers all of theirs.
func limitDetails(subjects []finding.Subject) (kept []finding.Subject) {
	var details []string
	var rest []finding.Subject
	for _, s := range subjects {
		if !slices.Contains(details, s.Detail) && len(details) < maxGapDetails {
			details = append(details, s.Detail)
		}
		if slices.Contains(details, s.Detail) {
			kept = append(kept, s)
		} else {
			rest = append(rest, s)
		}
	}
	if len(rest) <= 1 {
		return subjects
	}

	common := "at times" + describeEnvelope(rest) + "; --json has each period"
	for _, s := range rest {
		kept = append(kept, finding.Subject{Kind: s.Kind, Name: s.Name, Detail: common})
	}
	return kept
}

// describeEnvelope describes the shortest period that covers those of the subjects, as in " since T until T". It
// omits a side that is open for one of them.
func describeEnvelope(subjects []finding.Subject) (text string) {
	since, until := subjects[0].Since, subjects[0].Until
	for _, s := range subjects {
		since = cluster.PickEarlier(since, s.Since)
		until = cluster.PickLater(until, s.Until)
	}

	if !since.IsZero() {
		text = " since " + since.UTC().Format(time.RFC3339)
	}
	if !slices.ContainsFunc(subjects, func(s finding.Subject) bool { return s.Until.IsZero() }) {
		text += " until " + until.Add(time.Second-1).UTC().Format(time.RFC3339) // rounded up to whole seconds
	}
	return text
}
