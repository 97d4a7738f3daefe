package ui

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/health"
)

// levels translates the levels of the assessment.
var levels = map[health.Level]Level{
	health.OK: LevelOK, health.Busy: LevelBusy, health.Uncertain: LevelPartial, health.Warning: LevelWarning, health.Error: LevelError,
}

// urgency lists the levels, the worst first.
var urgency = []Level{LevelError, LevelWarning, LevelPartial, LevelBusy, LevelOK}

func compareLevels(a, b Level) int {
	return cmp.Compare(slices.Index(urgency, a), slices.Index(urgency, b))
}

// judge fills in the problems, and the sentence that says whether all is well. It adds to the
// assessment only what the state records: expired certificates, and the last verify.
func (s *Status) judge(h *health.Assessment) {
	s.Problems = append(s.Problems, slices.Concat(describeRemaining(h), describeConditions(h), describeRotations(h))...)
	if h.Returned > 0 {
		s.Problems = append(s.Problems, Problem{
			Level: LevelError, Text: "A recovery gave back access that had been revoked; root must confirm or remove it.", Remedy: "gnt-cluster verify",
		})
	}
	if e := s.Expiry; e != nil && e.At.Before(s.Now) {
		s.Problems = append(s.Problems, Problem{
			Level: LevelError, Text: fmt.Sprintf("The certificates for services on %s have expired.", e.Node), Remedy: "gnt-cluster verify --repair",
		})
	}
	if v := s.Verify; v != nil && !v.OK {
		s.Problems = append(s.Problems, v.describe())
	}
	slices.SortStableFunc(s.Problems, func(a, b Problem) int { return compareLevels(a.Level, b.Level) })
	s.Level, s.Headline = levels[h.Level], s.composeHeadline(h)
	if len(s.Problems) > 0 {
		s.Level = slices.MinFunc([]Level{s.Level, s.Problems[0].Level}, compareLevels)
	}
	if s.Level == LevelOK && len(s.Jobs) > 0 {
		s.Level = LevelBusy
	}
}

// describeRemaining makes one problem of the list of remaining access. It names no person.
func describeRemaining(h *health.Assessment) []Problem {
	var places []cluster.Name
	for _, e := range h.Remaining.OmitReason(remaining.KnownRoot) { // the rotation is a problem of its own
		places = append(places, e.Node)
	}
	if len(places) == 0 {
		return nil
	}
	slices.Sort(places)
	where := "outside the cluster"
	if nodes := slices.DeleteFunc(slices.Compact(places), func(n cluster.Name) bool { return n == "" }); len(nodes) > 0 {
		where = "on " + joinNames(nodes)
	}
	return []Problem{{Level: levels[health.RateRemaining(h.Remaining...)], Text: "Revoked access may still work " + where + "."}}
}

// describeConditions makes one problem of all nodes with the same condition.
func describeConditions(h *health.Assessment) (list []Problem) {
	for _, d := range health.Descriptions() {
		if names := h.ListNodes(d.Condition); len(names) > 0 && d.Level >= health.Warning {
			list = append(list, describeNodes(d, names))
		}
	}
	return list
}

func describeNodes(d health.Description, names []cluster.Name) Problem {
	if len(names) == 1 {
		return Problem{Level: levels[d.Level], Text: string(names[0]) + " " + d.Singular + ".", Remedy: strings.ReplaceAll(d.Remedy, "NODE", string(names[0]))}
	}
	return Problem{Level: levels[d.Level], Text: joinNames(names) + " " + d.Plural + ".", Remedy: strings.ReplaceAll(d.Remedy, "on NODE", "on each of them")}
}

// mostNames limits the names in a sentence.
const mostNames = 3

func joinNames(nodes []cluster.Name) string {
	var names []string
	for _, n := range nodes[:min(len(nodes), mostNames)] {
		names = append(names, string(n))
	}
	if more := len(nodes) - mostNames; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), more)
	}
	if last := len(names) - 1; last > 0 {
		return strings.Join(names[:last], ", ") + " and " + names[last]
	}
	return names[0]
}

func (s *Status) composeHeadline(h *health.Assessment) string {
	switch {
	case s.Master == nil:
		return "The cluster has no master. A majority of the voters must be up to elect one."
	case len(s.Problems) == 1:
		return s.Problems[0].Text
	case len(s.Problems) > 1:
		return fmt.Sprintf("%d problems. First: %s", len(s.Problems), s.Problems[0].Text)
	case !s.Leads:
		return fmt.Sprintf("%s is the master. Its page says whether all nodes follow.", s.Master.Name)
	case h.Level == health.Uncertain:
		return "The master does not know the state of all nodes yet."
	case len(h.Rotations) > 0:
		return "A change is on its way: " + h.Rotations[0].SummarizeWait() + "."
	case h.Level == health.Busy:
		return fmt.Sprintf("A change is on its way: %d of %d nodes have map %s.", s.Map.Have, s.Map.Of, s.Map.Version)
	case len(s.Jobs) > 0:
		return fmt.Sprintf("All is well. Running jobs: %d.", len(s.Jobs))
	}
	return "All is well. Every node follows the newest map."
}
