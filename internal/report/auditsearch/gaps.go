package auditsearch

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
)

// The daemons that have a log.
const (
	noded   = "noded"
	masterd = "masterd"
)

func isDaemon(name string) bool { return name == noded || name == masterd }

// GapKind is a reason why a log does not show everything that happened in a period.
type GapKind string

// The kinds of gaps.
const (
	StartsLate     GapKind = "starts-late"     // the log's oldest line, at Gap.Time, is later than the start of the period
	OutsideCluster GapKind = "outside-cluster" // the machine was in no cluster
	UncleanStop    GapKind = "unclean-stop"    // the daemon ended without writing its last line
	LinesLost      GapKind = "lines-lost"      // the daemon could not write Gap.Count lines
	LinesLeftOut   GapKind = "lines-left-out"  // the rate limit kept Gap.Count refused calls out of the log
	LinesDamaged   GapKind = "lines-damaged"   // Gap.Count lines are not valid events, and were skipped
	LinesCut       GapKind = "lines-cut"       // Gap.Count changes were not logged whole
	FilesMissing   GapKind = "files-missing"   // Gap.Count files are missing from the sequence of rotated files
	Unreadable     GapKind = "unreadable"      // Gap.Count files of the log could not be read to their end
	LoginsUnseen   GapKind = "logins-unseen"   // noded could not see logins, because of Gap.Cause
	LoginsLeftOut  GapKind = "logins-left-out" // release 0.10.0 or an older one logged Gap.Count logins without their times
	UnknownKeys    GapKind = "unknown-keys"    // Gap.Count logins have no known key, and so may be the person's

	// The daemons report these kinds at the time of the search. A later search may not have them.
	Unwritable    GapKind = "unwritable"     // lines wait in the daemon, because the log cannot be written
	JournalUnread GapKind = "journal-unread" // noded has not read the journal to its end

	// The remaining kinds occur only in an Access.
	NoList       GapKind = "no-list"        // for a part of the day, the log has no complete list of keys
	OtherSources GapKind = "other-sources"  // sshd had sources of keys that noded cannot read
	ClockSetBack GapKind = "clock-set-back" // the machine's clock was set back, so the dates of changes are uncertain
	TooMany      GapKind = "too-many"       // the log names more holders than an Access can have
)

// Gap describes what one log does not show. It has no free text, because it may come from a node that
// is not trusted.
type Gap struct {
	Kind   GapKind           `json:"kind"`
	Daemon string            `json:"daemon"` // the log's daemon: "noded" or "masterd"
	Time   time.Time         `json:"time,omitzero"`
	Count  int64             `json:"count,omitempty"`
	Cause  audit.UnseenCause `json:"cause,omitempty"`

	// Since and Until bound the gap, and belong to it. Each is zero if the gap has no known start or end.
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`
}

// during returns g with the period between two times, in either order. A time that is not plausible, such as
// endOfTime, leaves its side of the period open.
func (g Gap) during(from, to time.Time) Gap {
	g.Since, g.Until = cluster.PickEarlier(from, to).UTC(), cluster.PickLater(from, to).UTC()
	if !isPlausible(g.Since) {
		g.Since = time.Time{}
	}
	if !isPlausible(g.Until) {
		g.Until = time.Time{}
	}
	return g
}

// end returns g.Until, or endOfTime if g has no end.
func (g Gap) end() time.Time {
	if g.Until.IsZero() {
		return endOfTime
	}
	return g.Until
}

func (g Gap) touches(p period) bool { return p.touches(g.Since, g.end()) }

// measureDistance returns the time between two gaps. It is zero or negative if they overlap.
func (g Gap) measureDistance(h Gap) time.Duration {
	return max(h.Since.Sub(g.end()), g.Since.Sub(h.end()))
}

// maxPeriods is the number of gaps with one reason that a gapList keeps apart.
const maxPeriods = 8

// gapList holds gaps. It merges those that have the same kind, daemon and cause if they overlap, or if there are
// too many.
type gapList []Gap

func (l *gapList) add(g Gap) {
	const maxCount = 1 << 52 // prevents an overflow, and is exact in every JSON parser
	g.Count = min(max(g.Count, 0), maxCount)

	nearest, alike := -1, 0
	for i, h := range *l {
		if h.Kind != g.Kind || h.Daemon != g.Daemon || h.Cause != g.Cause {
			continue
		}
		alike++
		if nearest < 0 || g.measureDistance(h) < g.measureDistance((*l)[nearest]) {
			nearest = i
		}
	}

	// These kinds count single lines, of which there may be many.
	isTally := slices.Contains([]GapKind{LinesLeftOut, LinesCut, LoginsLeftOut, UnknownKeys}, g.Kind)
	if nearest < 0 || (!isTally && alike < maxPeriods && g.measureDistance((*l)[nearest]) > 0) {
		*l = append(*l, g)
		return
	}

	h := &(*l)[nearest]
	*h = h.during(cluster.PickEarlier(h.Since, g.Since), cluster.PickLater(h.end(), g.end()))
	h.Count = min(h.Count+g.Count, maxCount)
}

// cleanGaps returns a bounded and valid form of the gaps that a node has sent. A gap that this release does
// not understand becomes Unreadable, so that the answer does not appear complete.
func cleanGaps(gaps []Gap) (clean gapList) {
	for _, g := range gaps {
		if gapTexts[g.Kind] == "" || !isDaemon(g.Daemon) {
			g = Gap{Kind: Unreadable, Daemon: noded}
		}
		if g.Kind != LoginsUnseen || unseenTexts[g.Cause] == "" {
			g.Cause = ""
		}

		if g.Time = g.Time.UTC(); !isPlausible(g.Time) {
			g.Time = time.Time{}
		}
		if g.Until.IsZero() { // release 0.10.0 sends only Time
			g.Until = g.Time
		}
		clean.add(g.during(g.Since, g.end()))
	}
	return clean
}
