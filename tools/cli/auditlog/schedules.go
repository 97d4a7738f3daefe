package auditlog

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/auditsearch"
)

// tolerance is the largest difference between two times that the table of holders treats as the same time. A change
// reaches the nodes one after the other, and their clocks differ.
const tolerance = 30 * time.Second

const dayLength = 24 * time.Hour

// span is a part of a day. Its bounds are the times since the day began.
type span struct{ since, until time.Duration }

// schedule lists the spans in which a holder could log in, the earliest first. It is empty if they are not known.
type schedule []span

// makeSchedule returns the union of the periods that one node has reported for a holder. day is the day's first
// instant.
func makeSchedule(entries []auditsearch.Holder, day time.Time) schedule {
	var spans []span
	for _, entry := range entries {
		if len(entry.Periods) == 0 {
			return nil
		}
		for _, p := range entry.Periods {
			since, until := cmp.Or(p.Since, day), cmp.Or(p.Until, day.Add(dayLength))
			spans = append(spans, span{clipToDay(cluster.PickEarlier(since, until), day), clipToDay(cluster.PickLater(since, until), day)})
		}
	}
	return uniteSpans(spans)
}

func clipToDay(t, day time.Time) time.Duration { return min(max(t.Sub(day), 0), dayLength) }

// uniteSpans sorts spans, and returns them with those merged that overlap or nearly touch.
func uniteSpans(spans []span) (s schedule) {
	slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(a.since, b.since) })
	for _, next := range spans {
		if last := len(s) - 1; last >= 0 && next.since <= s[last].until+tolerance {
			s[last].until = max(s[last].until, next.until)
		} else {
			s = append(s, next)
		}
	}
	return s
}

// resembles reports whether s and other differ by at most the tolerance in each bound.
func (s schedule) resembles(other schedule) bool {
	return slices.EqualFunc(s, other, func(a, b span) bool {
		return (a.since-b.since).Abs() <= tolerance && (a.until-b.until).Abs() <= tolerance
	})
}

// exceeds reports whether s has access, or may have it, at a time at which other has none.
func (s schedule) exceeds(other schedule) bool {
	return len(s) == 0 || slices.ContainsFunc(s, func(a span) bool {
		return !slices.ContainsFunc(other, func(b span) bool { return b.since-tolerance <= a.since && a.until <= b.until+tolerance })
	})
}

// String formats s as in "until 08:00, 19:59-20:02".
func (s schedule) String() string {
	if len(s) == 0 {
		return "times not known"
	}

	formatClock := func(d time.Duration) string { return time.Time{}.Add(d).Format("15:04") }
	texts := make([]string, len(s))
	for i, p := range s {
		switch {
		case p.since == 0 && p.until == dayLength:
			texts[i] = "all day"
		case p.since == 0:
			texts[i] = "until " + formatClock(p.until)
		case p.until == dayLength:
			texts[i] = "since " + formatClock(p.since)
		default:
			texts[i] = formatClock(p.since) + "-" + formatClock(p.until)
		}
	}
	return strings.Join(texts, ", ")
}

// nodeGroup is a set of nodes on which a holder had access at about the same times.
type nodeGroup struct {
	nodes []string
	first schedule // the schedule of the first node, which those of the others resemble
	union schedule // the times at which the holder had access on any of the nodes
}

// groupBySchedule groups the nodes of h by their schedules. The largest group with known times comes first. It is
// followed by the groups that had access at other times, because those matter most to a reader.
func groupBySchedule(h *holder, day time.Time) (groups []nodeGroup) {
	for _, node := range h.listNodes() {
		s := makeSchedule(h.entries[node], day)
		i := slices.IndexFunc(groups, func(g nodeGroup) bool { return g.first.resembles(s) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, nodeGroup{first: s})
		}
		groups[i].nodes = append(groups[i].nodes, node)
		groups[i].union = uniteSpans(slices.Concat(groups[i].union, s))
	}

	slices.SortStableFunc(groups, func(a, b nodeGroup) int {
		return cmp.Or(putFirst(len(a.union) > 0, len(b.union) > 0), cmp.Compare(len(b.nodes), len(a.nodes)))
	})
	usual := groups[0].union
	slices.SortStableFunc(groups[1:], func(a, b nodeGroup) int { return putFirst(a.union.exceeds(usual), b.union.exceeds(usual)) })
	return groups
}

// putFirst is the comparison that sorts true before false.
func putFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
