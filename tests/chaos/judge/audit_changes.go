package judge

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Change is one item that a successful command has changed, such as a person, a tag or a grant's recipient.
type Change struct {
	Period // from the start of the command to its end

	// Act and Target are those of the change's event. An empty Target matches any.
	Act, Target string

	// Mark is a text that the event has in "after" but not in "before", if values are written as NAME=VALUE.
	// An empty Mark matches any event.
	Mark string

	// Recurs is true if other commands may cause the same event, so that only the time identifies it.
	Recurs bool

	Person string // a person for whom --person must find the change, if any
	Master string

	// Witnesses are the candidates whose daemons ran during the command. Each of them must log the change.
	Witnesses []string
}

func (c Change) String() string {
	return fmt.Sprintf("%s %q marked %#q, on the master %s, %s", c.Act, c.Target, c.Mark, c.Master, c.Period)
}

func (c Change) matches(e AuditEvent) bool {
	isAboutTarget := c.Target == "" || e.Target == c.Target
	isMarked := c.Mark == "" || (hasMark(e.After, c.Mark) && !hasMark(e.Before, c.Mark))
	return e.Act == c.Act && isAboutTarget && isMarked && (!c.Recurs || c.includes(e.Time))
}

func hasMark(values map[string]string, mark string) bool {
	for name, value := range values {
		if strings.Contains(name+"="+value, mark) {
			return true
		}
	}
	return false
}

func checkChanges(l *Ledger, s *Search) (faults []Fault) {
	for _, c := range l.Changes {
		if s.Person != "" && c.Person != s.Person {
			continue
		}

		var shown []string
		isOnTime := false
		for _, e := range s.Events {
			if c.matches(e) {
				shown = append(shown, e.String())
				isOnTime = isOnTime || c.includes(e.Time)
			}
		}

		if len(shown) > 1 {
			faults = append(faults, Fault{RuleOnce, c.String() + " has several events", shown})
		}
		if rule := c.judgeAbsence(l, s); !isOnTime && rule != "" {
			faults = append(faults, Fault{rule, "the answer lacks " + c.String(), shown})
		}
	}
	return append(faults, findCopies(s.Events)...)
}

// judgeAbsence returns the rule that the answer breaks if it lacks the change, or "" if it breaks none.
func (c Change) judgeAbsence(l *Ledger, s *Search) string {
	found := s.findCover(c.Period, func(about AuditSubject) bool {
		return about.Kind == kindChanges || (s.HasNoPeriods && about.Name == c.Master)
	})

	keepsRecord := func(node string) bool {
		return !l.hasDisturbance(c.Period, func(d Disturbance) bool { return d.Node == node && d.LosesChanges })
	}
	return judgeAbsence(found, !slices.ContainsFunc(c.Witnesses, keepsRecord))
}

// findCopies returns a fault for each event of a raft entry that the answer repeats. This covers the events
// that the ledger does not list, such as those of jobs.
func findCopies(events []AuditEvent) (faults []Fault) {
	for i, e := range events {
		if e.Index == 0 || e.Act == "changes_skipped" { // each candidate logs its own skips
			continue
		}

		if at := slices.IndexFunc(events[:i], e.isSameChange); at >= 0 {
			faults = append(faults, Fault{RuleOnce, "two copies of an event are shown", []string{events[at].String(), e.String()}})
		}
	}
	return faults
}

func (e AuditEvent) isSameChange(o AuditEvent) bool {
	isSameEntry := e.Epoch == o.Epoch && e.Index == o.Index
	return isSameEntry && e.Act == o.Act && e.Op == o.Op && e.Target == o.Target && maps.Equal(e.Before, o.Before) && maps.Equal(e.After, o.After)
}
