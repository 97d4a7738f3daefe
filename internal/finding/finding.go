// Package finding defines the one type in which Rolekey says that something is wrong, unknown or
// not done. Jobs, verify, the list of remaining access, noded check, the health of the cluster and
// the status of Ganeti all produce findings. Commands and the status page display them.
//
// Programs decide by a finding's code, severity, subjects and Advisory. Its texts are for people,
// and can be reworded without changing a decision.
//
// A node may be hostile, so it never sends the master a Finding. It sends a code and bounded facts.
// The master sets severity, subjects and expiry, and builds every command.
//
// The package is pure. Its functions do not modify the findings that they are given.
package finding

import (
	"slices"
	"time"
)

// Code names a kind of finding, in lower case with hyphens. Package catalog describes each code.
// A code does not change after a release. A reader need not know a code to display the finding or
// to derive an exit code.
type Code string

// Kind says what a subject is.
type Kind string

// The kinds of subjects that several packages use.
const (
	KindNode      Kind = "node"
	KindPerson    Kind = "person"
	KindAuthority Kind = "authority"
	KindGrant     Kind = "grant"
)

// Subject is something that a finding is about.
type Subject struct {
	Kind Kind   `json:"kind"`
	Name string `json:"name"`
	// Detail is what holds for this subject only, such as a line number or the node's own words.
	Detail string `json:"detail,omitempty"`
}

// Finding is one cause, with all that it affects. It leaves a change open unless it says otherwise,
// so a forgotten or missing member never reads as success.
type Finding struct {
	Code     Code      `json:"code"`
	Severity Severity  `json:"severity"`
	Subjects []Subject `json:"subjects,omitempty"` // none: the cluster, or the machine that is checked
	// Omitted counts further subjects for which there was no room.
	Omitted int `json:"omitted,omitempty"`
	// People lists everybody whom a text or a remedy names, or whose key it shows. Subjects of
	// KindPerson need not be repeated. Only the permission admin may read such a finding.
	People []string `json:"people,omitempty"`
	// Text states the cause in one short clause without a final period. It follows the names of the
	// subjects and does not repeat them, so that it is the same for all subjects of one cause.
	Text string `json:"text"`
	// Until is when the finding ends without any action; nil: never, or not known.
	Until *time.Time `json:"until,omitempty"`
	// Advisory is true if the change is complete in spite of the finding.
	Advisory bool     `json:"advisory,omitempty"`
	Remedies []Remedy `json:"remedies,omitempty"`
}

// AboutNode returns the subjects of a finding about one node.
func AboutNode[T ~string](name T, detail string) []Subject {
	return []Subject{{KindNode, string(name), detail}}
}

// About returns subjects of one kind, without details.
func About[T ~string](kind Kind, names ...T) []Subject {
	var subjects []Subject
	for _, name := range names {
		subjects = append(subjects, Subject{Kind: kind, Name: string(name)})
	}
	return subjects
}

// ListNames returns the names of the subjects of one kind, each once.
func (f Finding) ListNames(kind Kind) []string {
	var names []string
	for _, s := range f.Subjects {
		if s.Kind == kind {
			names = append(names, s.Name)
		}
	}
	return dropDuplicates(names)
}

// ListPeople returns all people whom the finding names.
func (f Finding) ListPeople() []string {
	return dropDuplicates(append(f.ListNames(KindPerson), f.People...))
}

// List is a list of findings.
type List []Finding

// LeavesOpen reports whether a finding leaves the change open.
func (l List) LeavesOpen() bool {
	return slices.ContainsFunc(l, func(f Finding) bool { return !f.Advisory })
}

// SelectCode returns the findings that have one of the codes.
func (l List) SelectCode(codes ...Code) List {
	return slices.DeleteFunc(slices.Clone(l), func(f Finding) bool { return !slices.Contains(codes, f.Code) })
}

// ListNames returns the names of all subjects of one kind, each once.
func (l List) ListNames(kind Kind) []string {
	var names []string
	for _, f := range l {
		names = append(names, f.ListNames(kind)...)
	}
	return dropDuplicates(names)
}

// dropDuplicates keeps the first of equal values. It reuses the slice.
func dropDuplicates[T comparable](values []T) []T {
	seen := make(map[T]bool, len(values))
	return slices.DeleteFunc(values, func(v T) bool {
		repeated := seen[v]
		seen[v] = true
		return repeated
	})
}
