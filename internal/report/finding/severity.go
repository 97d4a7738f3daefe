package finding

import "slices"

// Severity says how urgent a finding is.
type Severity string

// The severities, from the least urgent to the most.
const (
	OK      Severity = "ok"      // nothing is wrong; a finding of this severity is a notice
	Busy    Severity = "busy"    // a change is in progress, and needs no action
	Unknown Severity = "unknown" // the state could not be determined
	Warning Severity = "warning"
	Error   Severity = "error"
)

// ListSeverities returns all severities, the least urgent first.
func ListSeverities() []Severity { return []Severity{OK, Busy, Unknown, Warning, Error} }

// Rank returns a number that increases with the urgency of s. An empty or unrecognized severity, such
// as one from a later release, ranks as Error.
func (s Severity) Rank() int {
	all := ListSeverities()
	if i := slices.Index(all, s); i >= 0 {
		return i
	}
	return len(all) - 1
}

// FindWorst returns the most urgent severity of the findings, and OK if there are none.
func (l List) FindWorst() Severity {
	worst := 0
	for _, f := range l {
		worst = max(worst, f.Severity.Rank())
	}
	return ListSeverities()[worst]
}
