package clusterwide

import (
	"context"
	"fmt"
	"slices"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// printParagraphs prints paragraphs to a terminal.
func printParagraphs(ctx context.Context, a *core.App, paragraphs []finding.Paragraph) {
	if len(paragraphs) == 0 {
		return
	}
	reader := a.DescribeReader(ctx)
	for _, p := range paragraphs {
		for _, line := range reader.FormatParagraph(p) {
			fmt.Fprintln(a.Out, console.AdaptProse(a.Out, line))
		}
	}
}

// printGrouped prints findings grouped by cause. On a terminal, a machine that is down takes one
// paragraph.
func printGrouped(ctx context.Context, a *core.App, list finding.List) {
	if console.IsTerminal(a.Out) {
		printParagraphs(ctx, a, list.GroupByCause().ListParagraphs())
	} else {
		a.PrintFindings(ctx, a.Out, list)
	}
}

// printEachFinding prints the headline and the findings of s to a pipe. It prints the findings one by one,
// even if some look alike. Grouping them again would make their number differ from that in the headline.
func printEachFinding(ctx context.Context, a *core.App, s wire.Status) {
	var paragraphs []finding.Paragraph
	for _, f := range s.Findings {
		paragraphs = append(paragraphs, finding.Paragraph{Finding: f})
	}
	finding.OmitRepeatedRemedies(paragraphs)

	a.PrintData("%s", s.Headline)
	for _, p := range paragraphs {
		a.PrintFindings(ctx, a.Out, finding.List{p.Finding})
	}
}

// noticesOfRows lists the codes of the notices that only explain a row of the status.
var noticesOfRows = []finding.Code{"backup-missing", "backup-unknown", "no-recovery-key", "no-emergency-key"}

// printProblems prints the headline and the findings of s to a terminal. It removes from s the notices
// that the rest of the status should leave out: those that it has printed in the paragraph of a machine
// that is down. It also removes noticesOfRows while there is an error, or while a machine that is down
// has further findings.
func printProblems(ctx context.Context, a *core.App, s *wire.Status) {
	all := slices.Concat(s.Findings, s.NotSearched).ListParagraphs()
	var paragraphs []finding.Paragraph
	s.NotSearched = nil
	for _, p := range all {
		if p.Code == remaining.CodeNotSearched {
			s.NotSearched = append(s.NotSearched, p.Finding)
		} else {
			paragraphs = append(paragraphs, p)
		}
	}

	finding.OmitRepeatedRemedies(paragraphs)
	a.PrintData("%s", finding.RecountProblems(s.Headline, s.Findings, paragraphs))
	printParagraphs(ctx, a, paragraphs)

	isUrgent := s.Level == finding.Error || slices.ContainsFunc(paragraphs, func(p finding.Paragraph) bool { return len(p.Facts) > 0 })
	if isUrgent && s.Readiness != nil {
		isInRow := func(f finding.Finding) bool { return slices.Contains(noticesOfRows, f.Code) }
		s.Readiness.Notices = slices.DeleteFunc(s.Readiness.Notices, isInRow)
	}
}
