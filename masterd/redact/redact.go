// Package redact removes information about people from jobs and reports: their names, their keys, and
// their --from and --until restrictions. The remote API passes each job through a Filter before it
// shows the job to a caller without the admin permission.
package redact

import (
	"slices"
	"strings"
	"unicode"

	"rolekey/internal/report/remaining"
	"rolekey/internal/report/textform"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// Hidden is the placeholder that replaces redacted text about a person.
const Hidden = textform.HiddenText

// Filter redacts information about the people who are recorded in the cluster state.
type Filter struct{ names map[string]bool }

// NewFilter returns a Filter that hides the current administrators in s, and the people who appear in
// its jobs and revocation records.
func NewFilter(s *state.State) Filter {
	f := Filter{names: map[string]bool{}}
	for _, name := range s.AdminNames() {
		f.names[name] = true
	}
	for _, k := range slices.Concat(s.Revocations.Keys, s.Revocations.Partial) {
		if k.Holder.Kind == remaining.Person {
			f.names[k.Holder.Name] = true
		}
	}

	prefix := opcode.Summary(opcode.ClusterAdmin, "") + "("
	for _, j := range s.Jobs {
		if slices.Contains(j.Summary, opcode.Summary(opcode.ClusterAdminApply, "")) {
			for _, p := range opcode.ParseRequest(j.Ops[0]).Subjects {
				f.names[p.Name] = true
			}
		}
		for _, summary := range j.Summary {
			if name, ok := strings.CutPrefix(summary, prefix); ok {
				f.names[strings.TrimSuffix(name, ")")] = true
			}
		}
	}
	return f
}

// HideInLine redacts one line of a log or a report. A line about a person is reduced to its severity
// and code. Other lines are returned unchanged.
func (f Filter) HideInLine(text string) string {
	if !f.isAboutPerson(text) {
		return text
	}
	return textform.ReplaceLineText(text, Hidden)
}

func (f Filter) isAboutPerson(text string) bool {
	return textform.MentionsPerson(text) || f.namesPerson(text)
}

// namesPerson reports whether text contains the name of a known person as a word.
func (f Filter) namesPerson(text string) bool {
	for word := range strings.FieldsFuncSeq(text, isSeparator) {
		if f.names[word] || f.names[strings.TrimRight(word, ".")] {
			return true
		}
	}
	// The name of a client certificate may contain separators, so search for such names as substrings.
	for name := range f.names {
		if strings.ContainsFunc(name, isSeparator) && strings.Contains(text, name) {
			return true
		}
	}
	return false
}

func isSeparator(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`"'(),:;=[]`, r) }
