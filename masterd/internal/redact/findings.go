package redact

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"rolekey/internal/finding"
	"rolekey/internal/finding/textform"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// HideInFindings returns a list in which each finding about a person has only its code, its severity
// and Advisory. It goes by the people that findings name. A finding that fails to name one is caught
// like a line of a log.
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

// hideInJobFindings shows no more than the job's other members do. These name the nodes of its open
// findings. Of the change of a person they show only those, and the remaining access.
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
			rest.Code = "incomplete" // the code would tell what was changed
		}
		hidden = append(hidden, rest)
	}

	// The order would follow the names of the people.
	slices.SortStableFunc(hidden, func(a, b finding.Finding) int {
		return cmp.Or(cmp.Compare(a.Code, b.Code), slices.Compare(a.ListNames(finding.KindNode), b.ListNames(finding.KindNode)))
	})
	return append(shown, hidden...)
}

func hideFinding(f finding.Finding) finding.Finding {
	return finding.Finding{Code: f.Code, Severity: f.Severity, Advisory: f.Advisory, Text: Hidden}
}

// addPeople returns a filter that also searches for the people whom the findings name.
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
	if one.Code == removedMachine { // it says whose keys the machine accepts
		return true
	}
	texts := []string{one.Text, textform.FormatRemedies(one.Remedies)}
	for _, s := range one.Subjects {
		texts = append(texts, s.Name, s.Detail)
	}
	return f.isAboutPerson(strings.Join(texts, " "))
}

var removedMachine = remaining.Entry{Reason: remaining.RemovedMachine}.AsFinding().Code
