package jobend

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"rolekey/internal/finding"
	"rolekey/internal/readiness"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/opcode"
)

// formatText returns the result, the findings that are displayed, and what holds for all of them.
func (e Ending) formatText(list, all finding.List, reader finding.Reader) (lines []Line) {
	open := selectOpen(list)
	add := func(isNote bool, texts ...string) {
		for _, text := range texts {
			if text != "" {
				lines = append(lines, Line{safetext.Line(text), isNote && len(open) == 0})
			}
		}
	}
	add(e.Quiet, e.formatHeadline(open))
	list = slices.DeleteFunc(list, isSummaryOfPeople)
	isProved := len(list.SelectCode(remaining.CodeSummary)) > 0
	for _, f := range list.SelectCode(remaining.CodeReceipt, remaining.CodeSummary) {
		add(e.Quiet || e.Result == "" && !isProved, f.Text)
	}
	list = slices.DeleteFunc(list, isPartOfResult)
	add(e.Quiet, e.Details...)
	if e.View == ShowAll {
		add(false, e.Job.listResultLines()...)
		add(true, e.Job.describeNodeCount(len(open) > 0 || isProved))
	}
	isCut, omitted := false, "all of them"
	if e.IsTerminal {
		if list, isCut = e.Job.condenseDownNodes(list, all); isCut {
			omitted = "all times and remedies"
		}
	}
	for _, p := range listParagraphs(list) {
		if e.DryRun && isRemainingAccess(p.Finding) {
			p.Text = "after this change, " + p.Text
		}
		isNotice := p.Severity.Rank() <= finding.Busy.Rank()
		isAboutUnknown := p.Code == remaining.CodeNotSearched || p.Code == readiness.CodeRecipientsUnknown
		limitsResult := isAboutUnknown && !e.Quiet && e.Result != ""
		add(isNotice && !limitsResult, slices.Insert(reader.FormatLines(p.Finding), 1, formatSubjects(p.late)...)...)
		isCut = isCut || !isNotice && p.late == nil && exceedsDisplay(p.Finding)
	}
	if isCut && e.Job.ID != 0 {
		add(false, "To see "+omitted+":", "    "+reader.FormatCommand(finding.RunInCluster(fmt.Sprintf("gnt-job info %d", e.Job.ID))))
	} else if isCut && e.JSON != nil {
		add(false, "--json lists "+omitted+".")
	}
	// The cluster starts no unit, and does not repeat options such as --kill-processes.
	if !e.Failed && awaitsOnlyNodes(open) && len(list.SelectCode("service-dead")) == 0 && len(e.Job.SelectResults(opcode.ResultOption)) == 0 {
		add(false, "The cluster keeps trying; you need not repeat the command.")
	}
	return lines
}

// isSummaryOfPeople reports whether a finding is one that the commands for people put among the details.
func isSummaryOfPeople(f finding.Finding) bool {
	return f.Code == remaining.CodeSummary && len(f.ListNames(finding.KindPerson)) > 0
}

// isPartOfResult reports whether the first lines say what a finding says. The summary names what was not checked.
func isPartOfResult(f finding.Finding) bool {
	return f.Code == remaining.CodeReceipt || f.Code == remaining.CodeSummary || f.Code == remaining.CodeNotChecked
}

func (e Ending) formatHeadline(open finding.List) string {
	if len(open) == 0 || e.Failed {
		return e.Result
	}
	verdict := cmp.Or(e.Verdict, e.formatVerdict(open))
	if e.Result == "" {
		return verdict
	}
	return strings.TrimSuffix(e.Result, ".") + ". " + verdict
}

func (e Ending) formatVerdict(open finding.List) string {
	access := slices.DeleteFunc(slices.Clone(open), func(f finding.Finding) bool { return !isRemainingAccess(f) })
	switch {
	case e.DryRun:
		return "The change would not be complete" + e.formatPlaces(open) + "."
	case len(access) > 0 && e.formatPlaces(access) == e.formatPlaces(open):
		return "Revoked access may still work" + e.formatPlaces(open) + "."
	case awaitsOnlyNodes(open):
		return "The change is committed, but not yet in force" + e.formatPlaces(open) + "."
	}
	return "The change is committed, but not complete" + e.formatPlaces(open) + "."
}

// formatPlaces names or counts the nodes of the findings. It is empty unless they name all that they
// affect, because a count that is too low would say that the other nodes are done.
func (e Ending) formatPlaces(list finding.List) string {
	switch nodes := list.ListNames(finding.KindNode); {
	case slices.ContainsFunc(list, func(f finding.Finding) bool { return f.Omitted > 0 || len(f.ListNames(finding.KindNode)) == 0 }):
		return ""
	case len(nodes) == 1:
		return " on " + nodes[0]
	case len(nodes) <= e.Nodes:
		return fmt.Sprintf(" on %d of %d nodes", len(nodes), e.Nodes)
	default:
		return fmt.Sprintf(" on %d nodes", len(nodes))
	}
}

// isCausedByLateNode reports whether a finding ends when its nodes follow the newest map.
func isCausedByLateNode(f finding.Finding) bool {
	return f.Code == CodeUnconfirmed || hasReason(f, remaining.Unreachable) || hasReason(f, remaining.NotEnforced)
}

func awaitsOnlyNodes(open finding.List) bool {
	return len(open) > 0 && !slices.ContainsFunc(open, func(f finding.Finding) bool { return !isCausedByLateNode(f) })
}

// paragraph is one cause in the text.
type paragraph struct {
	finding.Finding
	late []finding.Subject // nodes that have not confirmed the change; all are named, with their bounds
}

// listParagraphs groups findings by cause. A late node on which access remains for that reason is one
// paragraph, not two.
func listParagraphs(list finding.List) (paragraphs []paragraph) {
	isUnconfirmed := func(f finding.Finding) bool { return f.Code == CodeUnconfirmed }
	late := list.SelectCode(CodeUnconfirmed)
	for _, group := range slices.DeleteFunc(slices.Clone(list), isUnconfirmed).GroupByCause() {
		p, nodes := paragraph{Finding: group}, group.ListNames(finding.KindNode)
		late = slices.DeleteFunc(late, func(f finding.Finding) bool {
			belongs := isCausedByLateNode(group) && len(f.Subjects) == 1 && slices.Contains(nodes, f.Subjects[0].Name)
			if belongs {
				p.late = append(p.late, f.Subjects...)
			}
			return belongs
		})
		paragraphs = append(paragraphs, p)
	}
	for _, group := range late.GroupByCause() {
		paragraphs = slices.Insert(paragraphs, 0, paragraph{omitDetails(group), group.Subjects})
	}
	return paragraphs
}

func omitDetails(f finding.Finding) finding.Finding {
	f.Subjects = slices.Clone(f.Subjects)
	for i := range f.Subjects {
		f.Subjects[i].Detail = ""
	}
	return f
}

// exceedsDisplay reports whether finding.Reader only counts some of the subjects or details.
func exceedsDisplay(f finding.Finding) bool {
	return f.CountHiddenDetails() > 0 ||
		slices.ContainsFunc(f.Subjects, func(s finding.Subject) bool { return len(f.ListNames(s.Kind)) > finding.MaxNamed })
}

// formatSubjects names all subjects. Those of one kind with the same detail share a line.
func formatSubjects(subjects []finding.Subject) (lines []string) {
	names := map[finding.Subject][]string{}
	var details []finding.Subject
	for _, s := range subjects {
		d := finding.Subject{Kind: s.Kind, Detail: s.Detail}
		if names[d] == nil {
			details = append(details, d)
		}
		names[d] = append(names[d], s.Name)
	}
	for _, d := range details {
		lines = append(lines, safetext.Line(strings.TrimSuffix("  - "+strings.Join(names[d], ", ")+": "+d.Detail, ": ")))
	}
	return lines
}

// FormatInFull returns findings grouped by cause, with all their subjects and details.
func FormatInFull(list finding.List, reader finding.Reader) (lines []string) {
	for _, group := range list.GroupByCause() {
		if exceedsDisplay(group) {
			lines = append(lines, slices.Insert(reader.FormatLines(omitDetails(group)), 1, formatSubjects(group.Subjects)...)...)
		} else {
			lines = append(lines, reader.FormatLines(group)...)
		}
	}
	return lines
}
