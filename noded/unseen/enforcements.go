package unseen

import (
	"cmp"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/rpc"
)

// Enforcement records that the node went from one map to a newer one. It thereby enforced the revocations of
// all maps after Previous, up to Version.
type Enforcement struct {
	Previous cluster.Version `json:"previous"`
	Version  cluster.Version `json:"version"`
	Moment   Moment          `json:"moment"`

	// Waited is for how long Previous had been enforced. No revocation was delayed for longer.
	Waited time.Duration `json:"waited_ns"`
	Uptime time.Duration `json:"uptime_ns"` // for how long noded had been running
}

// NoteEnforced records that the node enforces the map with the given version, and reports whether that is new.
func (h *History) NoteEnforced(version cluster.Version, now Moment, uptime time.Duration) (isNew bool) {
	if version == h.Enforced {
		return false
	}

	if !h.Enforced.IsZero() {
		e := Enforcement{Previous: h.Enforced, Version: version, Moment: now, Waited: h.EnforcedAt.MeasureAge(now), Uptime: uptime}
		h.Enforcements = append(h.Enforcements, e)
	}
	h.Enforced, h.EnforcedAt = version, now

	h.Enforcements = slices.DeleteFunc(h.Enforcements, func(e Enforcement) bool { return e.isExpired(now) })
	if len(h.Enforcements) > rpc.MaxEnforcements {
		// Drop the record that can hide the least, so that a burst of maps does not displace a long absence.
		shortest := slices.MinFunc(h.Enforcements, func(a, b Enforcement) int { return cmp.Compare(a.Waited, b.Waited) })
		i := slices.Index(h.Enforcements, shortest)
		h.Enforcements = slices.Delete(h.Enforcements, i, i+1)
	}
	return true
}

func (e Enforcement) isExpired(now Moment) bool {
	return e.Moment.MeasureAge(now) >= remaining.UndecidedLifetime
}

// Report returns the recent enforcements for which the node waited during a period, and those periods. The result
// is zero if there are none.
func (h *History) Report(now Moment) (r rpc.UnseenLogins) {
	var periods []rpc.UnseenPeriod
	for _, p := range h.Ended {
		first, last := p.First.MeasureAge(now), p.Last.MeasureAge(now)
		periods = append(periods, rpc.UnseenPeriod{Cause: string(p.Cause), FirstAge: max(first, last), LastAge: min(first, last)})
	}
	if h.IsBlind() {
		periods = append(periods, rpc.UnseenPeriod{Cause: string(h.Open.Cause), FirstAge: h.Open.First.MeasureAge(now)})
	}

	for _, e := range h.Enforcements {
		age := e.Moment.MeasureAge(now)
		overlaps := func(p rpc.UnseenPeriod) bool { return p.FirstAge > age && p.LastAge < age+e.Waited }
		if !e.isExpired(now) && slices.ContainsFunc(periods, overlaps) {
			r.Enforcements = append(r.Enforcements, rpc.Enforcement{Previous: e.Previous, Version: e.Version, Age: age, Uptime: e.Uptime})
			r.Periods = periods
		}
	}
	return r
}
