// Package unseen keeps the history of the periods in which noded could not see SSH logins.
//
// A "line" is an entry of the journal that proves that sshd's messages arrive there. A period reaches from the last
// line before the evidence of blindness to the first line after it. The history also has the times at which the node
// enforced its maps, so that the master can tell which revocations a period concerns.
//
// The package reads no clock and does no I/O. docs/ssh.rst#if-sshd-logs-no-logins describes the behavior.
package unseen

import (
	"cmp"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
)

const (
	maxLines   = 1024 // the number of lines in memory from which the older ones are thinned out
	maxPeriods = 32   // the number of ended periods from which the oldest ones are merged
)

// Moment is a time on both clocks of the machine. If Boot is empty, only Time is known.
type Moment struct {
	Boot string        `json:"boot,omitempty"`
	At   time.Duration `json:"at_ns,omitempty"` // on the monotonic clock of that boot
	Time time.Time     `json:"time"`
}

// Compare orders two moments. It relies on the wall clock only if they are not from the same boot.
func (m Moment) Compare(o Moment) int {
	if m.Boot != "" && m.Boot == o.Boot {
		return cmp.Compare(m.At, o.At)
	}
	return m.Time.Compare(o.Time)
}

// MeasureAge returns how long before now the moment was.
func (m Moment) MeasureAge(now Moment) time.Duration {
	switch m.Boot {
	case now.Boot:
		return max(now.At-m.At, 0)
	case "":
		return max(now.Time.Sub(m.Time), 0)
	}
	return max(now.Time.Sub(m.Time), now.At) // an earlier boot precedes this one, whatever the wall clock says
}

// Period is a span of time in which logins may have had no line.
type Period struct {
	Cause audit.UnseenCause `json:"cause"`
	First Moment            `json:"first"`
	Last  Moment            `json:"last,omitzero"` // zero while the period lasts
}

// Describe returns the audit event of p.
func (p Period) Describe() audit.Event {
	values := audit.Values{"first": audit.FormatTime(p.First.Time)}
	if last := p.Last.Time; !last.IsZero() { // the clock may have been set back in between
		values["first"] = audit.FormatTime(cluster.PickEarlier(p.First.Time, last))
		values["last"] = audit.FormatTime(cluster.PickLater(p.First.Time, last))
	}
	return audit.Event{Act: audit.LoginsUnseen, Op: string(p.Cause), After: values}
}

// Settings is what the configuration of sshd and journald shows.
type Settings struct {
	Cause audit.UnseenCause `json:"cause,omitempty"` // empty if no setting is known to drop lines

	// IsPartial is true if only some logins have no line, as with a Match block. A line then proves nothing.
	IsPartial bool `json:"partial,omitempty"`
}

// History is the state that outlasts a restart of noded. The methods that begin or end periods return these
// periods, for the audit log.
type History struct {
	// Begun is when the history was created. No period begins earlier.
	Begun Moment `json:"begun"`

	// Lines has recent lines, the oldest first. An omitted line only makes a period longer.
	Lines []Moment `json:"lines,omitempty"`

	// Settings is the result of the last reading of the configuration, and Read is the time of that reading.
	Settings Settings `json:"settings,omitzero"`
	Read     Moment   `json:"read,omitzero"`

	// Open is the period that has not ended, or zero. Only a line after Evidence ends it.
	Open     Period `json:"open,omitzero"`
	Evidence Moment `json:"evidence,omitzero"`

	Ended []Period `json:"ended,omitempty"`

	// Enforced is the newest map that the node has enforced, and EnforcedAt is when it first did so.
	Enforced     cluster.Version `json:"enforced,omitzero"`
	EnforcedAt   Moment          `json:"enforced_at,omitzero"`
	Enforcements []Enforcement   `json:"enforcements,omitempty"`
}

// IsBlind reports whether a period has not ended.
func (h *History) IsBlind() bool { return h.Open.Cause != "" }

// AddLine records a line. Lines may arrive in any order.
func (h *History) AddLine(line Moment) {
	i, _ := slices.BinarySearchFunc(h.Lines, line, Moment.Compare)
	h.Lines = slices.Insert(h.Lines, i, line)
	if len(h.Lines) <= maxLines {
		return
	}

	var kept []Moment
	for i, l := range h.Lines {
		if i%2 == 0 || i > maxLines/2 {
			kept = append(kept, l)
		}
	}
	h.Lines = kept
}

// findLineBefore returns the last line before m, or h.Begun if that is later.
func (h *History) findLineBefore(m Moment) Moment {
	for _, l := range slices.Backward(h.Lines) {
		if l.Compare(m) < 0 && l.Compare(h.Begun) > 0 {
			return l
		}
	}
	return h.Begun
}

// findLineAfter returns the first line after m. now must be the current time.
func (h *History) findLineAfter(m, now Moment) (line Moment, ok bool) {
	i := slices.IndexFunc(h.Lines, func(l Moment) bool { return l.MeasureAge(now) < m.MeasureAge(now) })
	if i < 0 {
		return Moment{}, false
	}
	return h.Lines[i], true
}

// NoteSettings records the configuration as it was at the current time now. It begins a period if the settings drop
// lines, and ends the open period if they do not and sshd has had a line since.
func (h *History) NoteSettings(s Settings, now Moment) (changed []Period) {
	previous, read := h.Settings, cmp.Or(h.Read, h.Begun)
	h.Settings, h.Read = s, now

	// With a partial setting, other logins have had lines ever since the unknown time of the change.
	switch {
	case s.Cause != "" && s.IsPartial:
		return h.begin(s.Cause, h.findLineBefore(read), now)
	case s.Cause != "":
		return h.begin(s.Cause, h.findLineBefore(now), now)
	case previous.IsPartial:
		h.Evidence = now
	}
	return h.EndAtLine(now)
}

// NoteMissing records that the login or the offer at the given moment has no line. now is the current time.
func (h *History) NoteMissing(at, now Moment) (changed []Period) {
	if h.Explains(at) {
		return nil
	}

	first := h.findLineBefore(at)
	if next, hasEnded := h.findLineAfter(at, now); hasEnded {
		p := Period{Cause: audit.UnseenNoLine, First: first, Last: next}
		h.AddEnded(p)
		return []Period{p}
	}
	return h.begin(audit.UnseenNoLine, first, at)
}

// Explains reports whether a missing line at the given moment would tell nothing new.
func (h *History) Explains(at Moment) bool {
	covers := func(p Period) bool { return p.First.Compare(at) <= 0 && at.Compare(p.Last) <= 0 }
	isInOpen := h.IsBlind() && h.Open.First.Compare(at) <= 0 && (h.Settings.Cause != "" || at.Compare(h.Evidence) <= 0)
	return at.Compare(h.Begun) < 0 || isInOpen || slices.ContainsFunc(h.Ended, covers)
}

// begin makes sure that a period with the given cause is open. An open period with another cause ends at the
// moment of the evidence, and the new period follows it directly.
func (h *History) begin(cause audit.UnseenCause, first, evidence Moment) (changed []Period) {
	h.Evidence = evidence
	if h.Open.Cause == cause {
		return nil
	}

	if h.IsBlind() {
		changed = h.End(evidence)
		first = evidence
	}
	h.Open = Period{Cause: cause, First: first}
	return append(changed, h.Open)
}

// EndAtLine ends the open period if sshd has had a line since the evidence, and no setting is known to drop lines.
// now is the current time.
func (h *History) EndAtLine(now Moment) (changed []Period) {
	if line, ok := h.findLineAfter(h.Evidence, now); ok && h.Settings.Cause == "" {
		return h.End(line)
	}
	return nil
}

// End ends the open period, if there is one, at the given moment.
func (h *History) End(last Moment) (changed []Period) {
	if !h.IsBlind() {
		return nil
	}

	p := h.Open
	p.Last = last
	h.Open = Period{}
	h.AddEnded(p)
	return []Period{p}
}

// AddEnded records a period that has ended.
func (h *History) AddEnded(p Period) {
	h.Ended = append(h.Ended, p)
	slices.SortStableFunc(h.Ended, func(a, b Period) int { return a.First.Compare(b.First) })
	if len(h.Ended) <= maxPeriods {
		return
	}

	h.Ended[1].First = h.Ended[0].First
	h.Ended[1].Last = slices.MaxFunc([]Moment{h.Ended[0].Last, h.Ended[1].Last}, Moment.Compare)
	h.Ended = slices.Delete(h.Ended, 0, 1)
}

// CopyForFile returns a copy of h that has only the lines that a restarted noded needs: the newest one, and the
// last one before the settings were read.
func (h *History) CopyForFile() History {
	c := *h
	c.Ended = slices.Clone(h.Ended)
	c.Enforcements = slices.Clone(h.Enforcements)
	if n := len(h.Lines); n > 0 {
		c.Lines = slices.Compact([]Moment{h.findLineBefore(h.Read), h.Lines[n-1]})
		slices.SortFunc(c.Lines, Moment.Compare)
	}
	return c
}
