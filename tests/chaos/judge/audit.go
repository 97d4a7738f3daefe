package judge

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// The rules for the answers of "gnt-cluster audit".
const (
	RuleRecorded = "a login or change is in the answer, or a finding covers its node and time"
	RuleSurvives = "a login or change is in the answer, unless a fault could destroy its record"
	RuleOnce     = "nothing is in the answer twice"
	RuleTrue     = "the answer has no login that did not happen, and none under another name"
	RuleNoAlarm  = "a finding names only a node and a time that had a fault"
)

// Period is a range of time that includes both ends. A zero end is open.
type Period struct {
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
}

func (p Period) overlaps(o Period) bool {
	endsBefore := func(a, b Period) bool { return !a.Until.IsZero() && a.Until.Before(b.Since) }
	return !endsBefore(p, o) && !endsBefore(o, p)
}

func (p Period) includes(t time.Time) bool { return p.overlaps(Period{t, t}) }

func (p Period) String() string {
	format := func(t time.Time) string {
		if t.IsZero() {
			return "(open)"
		}
		return t.UTC().Format("15:04:05.000")
	}
	return format(p.Since) + " to " + format(p.Until)
}

// Ledger is the runner's own list of what has happened in a cluster.
type Ledger struct {
	Logins       []Login
	Changes      []Change
	Disturbances []Disturbance

	// OwnKeys has the fingerprints of the keys whose logins are all in Logins.
	OwnKeys []string
}

// Disturbance is a fault on one node. A clean restart, reboot, failover or rotation is not a fault.
type Disturbance struct {
	Period // the time whose record the fault may affect; for a deleted log, it begins before the deletion
	Node   string
	Name   string

	// LosesLogins and LosesChanges are true if the fault may destroy the node's record of the period.
	LosesLogins, LosesChanges bool
}

// Search is an answer of "gnt-cluster audit --json", with the circumstances of the question.
type Search struct {
	Events   []AuditEvent
	Findings []AuditFinding

	Person string `json:"-"` // the value of --person, if any

	// IsAmidFault is true if a fault lasted during the search, so that the answer may be provisional.
	IsAmidFault bool `json:"-"`

	// HasNoPeriods is true for a release whose findings have no times. Any finding about a node then covers
	// all its logins, and all changes that were made while it was the master.
	HasNoPeriods bool `json:"-"`
}

// AuditEvent is a line of an audit log.
type AuditEvent struct {
	Time                                  time.Time
	Node, Act, Op, Target, Person, Remote string
	Before, After                         map[string]string
	Count                                 int
	Epoch, Index                          uint64
}

func (e AuditEvent) String() string {
	return fmt.Sprintf("%s %s: %s %s %q, person %q, remote %q, count %d, entry %d/%d, before %v, after %v",
		e.Time.UTC().Format("15:04:05.000"), e.Node, e.Act, e.Op, e.Target, e.Person, e.Remote, e.Count, e.Epoch, e.Index, e.Before, e.After)
}

// AuditFinding says what an answer lacks. One that is not advisory makes the answer provisional: the
// command exits with 3, and a later search may find more.
type AuditFinding struct {
	Code, Text string
	Advisory   bool
	Subjects   []AuditSubject
}

// AuditSubject is a node or the history of changes, with the period that the answer lacks.
type AuditSubject struct {
	Period
	Kind, Name, Detail string
}

const (
	kindNode    = "node"
	kindChanges = "changes"
)

func (f AuditFinding) String() string {
	var subjects []string
	for _, s := range f.Subjects {
		subjects = append(subjects, fmt.Sprintf("%s %s, %s, %q", s.Kind, s.Name, s.Period, s.Detail))
	}
	return fmt.Sprintf("%s %q [%s]", f.Code, f.Text, strings.Join(subjects, "; "))
}

// CheckSearch compares an answer with a ledger that has all logins and changes up to the search.
func CheckSearch(l *Ledger, s *Search) []Fault {
	return slices.Concat(checkLogins(l, s), checkChanges(l, s), findFalseAlarms(l, s))
}

// cover is how an answer accounts for an item that it lacks. A higher value excuses more.
type cover int

const (
	notCovered    cover = iota
	coveredByGap        // the answer says that the record is lost
	coveredAsOpen       // the answer says that it is provisional
)

// findCover returns the best cover that a finding gives to the period, by a subject that isAbout selects.
func (s *Search) findCover(p Period, isAbout func(AuditSubject) bool) (best cover) {
	for _, f := range s.Findings {
		if !slices.ContainsFunc(f.Subjects, func(about AuditSubject) bool { return isAbout(about) && about.overlaps(p) }) {
			continue
		}
		if !f.Advisory {
			return coveredAsOpen
		}
		best = coveredByGap
	}
	return best
}

// judgeAbsence returns the rule that an answer breaks by lacking an item, or "" if it breaks none.
func judgeAbsence(c cover, mayBeLost bool) string {
	switch {
	case c == notCovered:
		return RuleRecorded
	case c == coveredByGap && !mayBeLost:
		return RuleSurvives
	}
	return ""
}

// hasDisturbance reports whether a disturbance that matches overlaps the period.
func (l *Ledger) hasDisturbance(p Period, matches func(Disturbance) bool) bool {
	return slices.ContainsFunc(l.Disturbances, func(d Disturbance) bool { return matches(d) && d.overlaps(p) })
}

// findFalseAlarms returns a fault for each finding that the ledger does not explain.
func findFalseAlarms(l *Ledger, s *Search) (faults []Fault) {
	for _, f := range s.Findings {
		isExplained := len(f.Subjects) > 0 && (f.Advisory || s.IsAmidFault)
		for _, about := range f.Subjects {
			isExplained = isExplained && l.explains(about, f.Advisory)
		}

		if !isExplained {
			faults = append(faults, Fault{Rule: RuleNoAlarm, Text: f.String()})
		}
	}
	return faults
}

// explains reports whether a disturbance accounts for a subject. isGap is true if the subject's finding
// says that a record is lost for good.
func (l *Ledger) explains(about AuditSubject, isGap bool) bool {
	return l.hasDisturbance(about.Period, func(d Disturbance) bool {
		if about.Kind == kindChanges {
			return d.LosesChanges || !isGap
		}
		return about.Kind == kindNode && about.Name == d.Node
	})
}
