package redact

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/report/textform"
	"rolekey/masterd/state"
)

// HideInFindings returns a redacted copy of the findings. Each finding about a person is reduced to its
// Code, Severity and Advisory fields. Such a finding normally lists the person explicitly. As a
// fallback, each finding's text is also searched for people, as in HideInLine.
func (f Filter) HideInFindings(list finding.List) finding.List {
	f = f.addPeople(list)
	shown := slices.Clone(list)
	for i, one := range list {
		if f.mustHide(one) {
			shown[i] = hideFinding(one)
		}
	}
	return shown
}

// hideInJobFindings returns the findings of job j without information about people. The result reveals
// no more than the rest of the redacted job. Unresolved (non-advisory) findings keep their node names,
// because the job's other fields show those names anyway.
//
// For a job that changes a person's access, only unresolved findings and findings about remaining
// access are returned.
func (f Filter) hideInJobFindings(j *state.Job) finding.List {
	var shown, hidden finding.List
	isAccess := map[finding.Code]bool{}
	hasAccess := map[string]bool{}
	for _, e := range j.ListRemaining() {
		isAccess[e.AsFinding().Code] = true
		hasAccess[string(e.Node)] = true
	}

	secret := changesPerson(j)
	for _, one := range j.Findings {
		rest := hideFinding(one)
		switch {
		case !secret && !f.mustHide(one):
			shown = append(shown, one)
			continue
		case !one.Advisory || isAccess[one.Code]:
			nodes := slices.DeleteFunc(one.ListNames(finding.KindNode), func(node string) bool { return isAccess[one.Code] && !hasAccess[node] })
			rest.Subjects = finding.About(finding.KindNode, nodes...)
		case secret:
			continue
		}

		if secret && !isAccess[one.Code] && one.Code != "node-unconfirmed" {
			rest.Code = "incomplete" // the original code would reveal what was changed
		}
		hidden = append(hidden, rest)
	}

	// Sort the redacted findings, because their original order depends on the people's names and would
	// leak information about them.
	slices.SortStableFunc(hidden, func(a, b finding.Finding) int {
		return cmp.Or(cmp.Compare(a.Code, b.Code), slices.Compare(a.ListNames(finding.KindNode), b.ListNames(finding.KindNode)))
	})
	return append(shown, hidden...)
}

func hideFinding(f finding.Finding) finding.Finding {
	return finding.Finding{Code: f.Code, Severity: f.Severity, Advisory: f.Advisory, Text: Hidden}
}

// addPeople returns a copy of f that also hides the people mentioned in the given findings.
func (f Filter) addPeople(list finding.List) Filter {
	names := map[string]bool{}
	maps.Copy(names, f.names)
	for _, one := range list {
		for _, name := range one.ListPeople() {
			names[name] = true
		}
	}
	return Filter{names}
}

func (f Filter) mustHide(one finding.Finding) bool {
	if len(one.ListPeople()) > 0 || len(one.ListNames(finding.Kind(remaining.RAPIUser))) > 0 {
		return true
	}
	if one.Code == removedMachine { // this finding reveals whose keys a removed machine still accepts
		return true
	}
	texts := []string{one.Text, textform.FormatRemedies(one.Remedies)}
	for _, s := range one.Subjects {
		texts = append(texts, s.Name, s.Detail)
	}
	return f.isAboutPerson(strings.Join(texts, " "))
}

var removedMachine = remaining.Entry{Reason: remaining.RemovedMachine}.AsFinding().Code
