// Package redact removes what jobs and reports say about people, for callers without the
// permission admin: names, keys, and the limits --from and --until. The remote API shows
// such callers only jobs that have passed a Filter.
package redact

import (
	"slices"
	"strings"
	"unicode"

	"rolekey/internal/finding/textform"
	"rolekey/internal/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// Hidden replaces a text about a person.
const Hidden = textform.HiddenText

// Filter hides what is about the people whom a state knows.
type Filter struct{ names map[string]bool }

// NewFilter returns the filter for the present administrators, and for those whom the state's
// jobs and revocations name.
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

// HideInLine returns a line of a log or a report. Of one about a person it keeps only the
// severity and the code.
func (f Filter) HideInLine(text string) string {
	if !f.isAboutPerson(text) {
		return text
	}
	return textform.ReplaceLineText(text, Hidden)
}

func (f Filter) isAboutPerson(text string) bool {
	return textform.MentionsPerson(text) || f.namesPerson(text)
}

// namesPerson reports whether a name is a word of the text.
func (f Filter) namesPerson(text string) bool {
	for word := range strings.FieldsFuncSeq(text, isSeparator) {
		if f.names[word] || f.names[strings.TrimRight(word, ".")] {
			return true
		}
	}
	for name := range f.names { // the name of a certificate may contain separators
		if strings.ContainsFunc(name, isSeparator) && strings.Contains(text, name) {
			return true
		}
	}
	return false
}

func isSeparator(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`"'(),:;=[]`, r) }
