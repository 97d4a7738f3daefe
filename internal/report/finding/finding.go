// Package finding defines the common type with which Rolekey reports that something is wrong, unknown
// or not done. Jobs, verify, the list of remaining access, noded check, the health of the cluster and
// the status of Ganeti all produce findings. Commands and the status page display them.
//
// Programs base their decisions on a finding's code, severity, subjects and Advisory flag. Its texts
// are only for human readers, and can be reworded without changing a decision. A finding that is not
// advisory leaves a change "open", which means incomplete.
//
// A node may be hostile, so it never sends the master a Finding. It sends a code and facts of limited
// size. The master sets the severity, subjects and expiry, and builds every command.
//
// The package is pure. Its functions do not modify the findings that they are given.
package finding

import (
	"slices"
	"time"
)

// Code identifies a kind of finding, in lower case with hyphens. Package catalog describes each code.
// Codes do not change once released. A client can display a finding and derive an exit status from it
// even if it does not recognize the code.
type Code string

// Kind is the type of a finding's subject, such as a node or a person.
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
	// Detail is information that applies only to this subject, such as a line number or a message from
	// the node.
	Detail string `json:"detail,omitempty"`
	// Since and Until bound the period that a search of the audit logs lacks for this subject. Each is zero if
	// the period has no known start or end.
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`
}

// Finding describes one problem and all the subjects that it affects. Unless Advisory is set, a finding
// marks the requested change as incomplete, so a forgotten or missing field is never mistaken for
// success.
type Finding struct {
	Code     Code      `json:"code"`
	Severity Severity  `json:"severity"`
	Subjects []Subject `json:"subjects,omitempty"` // if empty, the finding is about the cluster or the machine being checked
	// Omitted is the number of subjects that were dropped from Subjects to limit its size.
	Omitted int `json:"omitted,omitempty"`
	// People lists everybody whose name or key appears in the finding's texts or remedies. Subjects of
	// KindPerson need not be repeated here. A finding that mentions people may be read only by callers
	// with the admin permission.
	People []string `json:"people,omitempty"`
	// Text states the cause in one short clause without a final period. It is displayed after the
	// subjects' names and must not repeat them, so that findings with the same cause have the same
	// Text.
	Text string `json:"text"`
	// Until is when the problem goes away without any action. It is nil if that never happens or the
	// time is unknown.
	Until *time.Time `json:"until,omitempty"`
	// Advisory is true if the requested change is complete in spite of the finding.
	Advisory bool     `json:"advisory,omitempty"`
	Remedies []Remedy `json:"remedies,omitempty"`
}

// AboutNode returns the subjects of a finding about one node.
func AboutNode[T ~string](name T, detail string) []Subject {
	return []Subject{{Kind: KindNode, Name: string(name), Detail: detail}}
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

// ListPeople returns the names of all people whom f mentions, either as subjects or in f.People.
func (f Finding) ListPeople() []string {
	return dropDuplicates(append(f.ListNames(KindPerson), f.People...))
}

// List is a list of findings.
type List []Finding

// LeavesOpen reports whether l contains a finding that is not advisory, which means that the requested
// change is incomplete.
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

// dropDuplicates removes repeated values in place, keeping the first occurrence of each.
func dropDuplicates[T comparable](values []T) []T {
	seen := make(map[T]bool, len(values))
	return slices.DeleteFunc(values, func(v T) bool {
		repeated := seen[v]
		seen[v] = true
		return repeated
	})
}
