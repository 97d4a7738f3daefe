package remaining

import (
	"slices"
	"strings"

	"rolekey/internal/finding"
	"rolekey/internal/safetext"
)

// The findings that say what the list rests on. They leave nothing open.
const (
	CodeReceipt     finding.Code = "receipt"      // what the nodes have done about removed keys
	CodeNotSearched finding.Code = "not-searched" // why a check gave no answer, and what to do about it
	CodeNotChecked  finding.Code = "not-checked"  // a check that gave no answer
	CodeKeyComment  finding.Code = "key-comment"  // an unknown key whose comment names a removed person
	// CodeSummary says in one line what remains of the access of a node or of people, and what was not checked.
	CodeSummary finding.Code = "access-summary"
)

const notChecked = "not checked: "

// DescribeUnchecked returns the finding about a check that gave no answer. The detail of a node names
// the directory, account or listener.
func DescribeUnchecked(what string, nodes []finding.Subject) finding.Finding {
	return finding.Finding{Code: CodeNotChecked, Severity: finding.OK, Advisory: true, Subjects: nodes, Text: notChecked + what}
}

// FormatSummary joins what was found and what the findings call not checked. It returns a bare "none"
// only if there is neither.
func FormatSummary(found []string, list finding.List) string {
	switch unchecked := FormatUnchecked(list); {
	case unchecked == "" && len(found) == 0:
		return "none"
	case unchecked == "":
		return strings.Join(found, "; ")
	case len(found) == 0:
		return "none found; " + unchecked
	default:
		return strings.Join(found, "; ") + "; " + unchecked
	}
}

// FormatUnchecked returns a text such as "not checked: an sshd (0.0.0.0:22 on node2)", or "".
func FormatUnchecked(list finding.List) string {
	var parts []string
	for _, f := range list.SelectCode(CodeNotChecked) {
		parts = append(parts, strings.TrimPrefix(f.Text, notChecked)+formatPlaces(f.Subjects))
	}
	if len(parts) == 0 {
		return ""
	}
	return safetext.Line(notChecked + strings.Join(parts, ", "))
}

// formatPlaces names the nodes in parentheses. Those with the same detail stand together.
func formatPlaces(subjects []finding.Subject) string {
	if len(subjects) == 0 {
		return ""
	}
	var places []string
	nodes := map[string][]string{}
	for _, s := range subjects {
		if nodes[s.Detail] == nil {
			places = append(places, s.Detail)
		}
		nodes[s.Detail] = append(nodes[s.Detail], s.Name)
	}
	for i, detail := range places {
		places[i] = safetext.JoinItems(slices.Compact(nodes[detail]), finding.MaxNamed, ", ")
		if detail != "" {
			places[i] = detail + " on " + places[i]
		}
	}
	return " (" + safetext.JoinItems(places, finding.MaxNamed, "; ") + ")"
}
