package state

import (
	"cmp"
	"slices"
	"time"

	"rolekey/internal/clocks"
	"rolekey/internal/grants"
	"rolekey/internal/times"
)

// RunningTime measures time without a wall clock, so that a wrong date makes the state forget
// nothing. It is zero below clocks.Level. cluster/README.rst has the rules.
type RunningTime struct {
	// Total is how long masters have led, by their monotonic clocks. It is a lower bound.
	Total time.Duration `json:"total"`
	// Date follows the dates of the commands, but at most twice as fast as Total, and never back.
	// So it reaches a clock that has jumped ahead by a day only after a day. It is zero without
	// authorities.
	Date time.Time `json:"date,omitzero"`
}

// advanceRunningTime takes over the running time of a command.
func (d *draft) advanceRunningTime(total time.Duration) {
	r := &d.Running
	if d.FeatureLevel < clocks.Level || total <= r.Total {
		return
	}
	if !r.Date.IsZero() {
		r.Date = times.PickLaterExpiry(r.Date, times.PickEarlierExpiry(d.now, r.Date.Add(2*(total-r.Total))))
	}
	r.Total = total
}

// startRunningDate sets RunningTime.Date for the first authority, and clears it after the last.
func (d *draft) startRunningDate() {
	if d.Grants == nil || len(d.Grants.Authorities) == 0 {
		d.Running.Date = time.Time{}
	} else if d.Running.Total > 0 && d.Running.Date.IsZero() {
		d.Running.Date = d.now
	}
}

// LimitDate returns now, or the latest date that the running time supports if that is earlier.
func (s *State) LimitDate(now time.Time) time.Time {
	if s.Running.Date.IsZero() {
		return now
	}
	return times.PickEarlierExpiry(now, s.Running.Date.Add(maxDateLead))
}

// maxDateLead is more than a stored date can be ahead of a later command while the clocks are right.
// Nodes date their statements about host keys, and may be five minutes off either way. It is also
// more than the time between two Ticks.
const maxDateLead = 15 * time.Minute

// isMisdated reports whether a wrong clock has given a stored date. Below clocks.Level, every date counts.
func (s *State) isMisdated(stored, now time.Time) bool {
	return s.FeatureLevel >= clocks.Level && stored.Sub(now) > maxDateLead
}

// computeKeep returns the running time at which a lifetime ends that begins now. Records store it
// as Keep. It is zero below clocks.Level.
func (s *State) computeKeep(life time.Duration) time.Duration {
	if s.FeatureLevel < clocks.Level {
		return 0
	}
	return s.Running.Total + life
}

// resolveKeep gives a record from below clocks.Level the longest lifetime, because its own is not stored.
func resolveKeep(keep time.Duration) time.Duration { return cmp.Or(keep, grants.MaxLifetime) }

// joinKeeps returns the Keep of a record that stands for two.
func joinKeeps(a, b time.Duration) time.Duration {
	if resolveKeep(a) < resolveKeep(b) {
		return b
	}
	return a
}

// hasRunOut reports whether the lifetime of a record has passed in running time.
func (s *State) hasRunOut(keep time.Duration) bool { return s.Running.Total >= resolveKeep(keep) }

// mayPrune reports whether the certificates of a record have expired, by date and in running time.
func (s *State) mayPrune(until time.Time, keep time.Duration, now time.Time) bool {
	return !now.Before(until) && (s.FeatureLevel < clocks.Level || s.hasRunOut(keep))
}

// findLastKeep returns the Keep that covers the certificates of all nodes.
func (s *State) findLastKeep() time.Duration {
	if s.FeatureLevel < clocks.Level {
		return 0
	}
	last := s.Running.Total
	for _, n := range s.Nodes {
		if n.Issued != nil {
			for _, span := range n.Issued.Live {
				last = max(last, resolveKeep(span.Keep))
			}
		}
	}
	return last
}

// limitIssues makes room in a full table. It drops the oldest issues that have expired by one measure.
func (d *draft) limitIssues(i *Issued) {
	for d.FeatureLevel >= clocks.Level && i.live() > maxLive {
		at := slices.IndexFunc(i.Live, func(s IssuedSpan) bool { return !d.now.Before(s.Until) || d.hasRunOut(s.Keep) })
		if at < 0 {
			return
		}
		i.Live = slices.Delete(i.Live, at, at+1)
	}
}

// limitRevoked makes room in full revocation lists. It drops the entries that have expired first by date.
func (d *draft) limitRevoked() {
	excess := d.Grants.countRevoked() - MaxRevoked
	if d.FeatureLevel < clocks.Level || excess <= 0 {
		return
	}
	var ends []time.Time
	for _, a := range d.Grants.Authorities {
		for _, r := range a.Revoked {
			ends = append(ends, r.Until)
		}
	}
	slices.SortFunc(ends, time.Time.Compare)
	last := times.PickEarlierExpiry(ends[excess-1], d.now)
	for i := range d.Grants.Authorities {
		a := &d.Grants.Authorities[i]
		if kept := dropRecords(a.Revoked, func(r Revoked) bool { return !r.Until.After(last) }); len(kept) < len(a.Revoked) {
			a.Revoked = kept
			d.bumpList(a)
		}
	}
}

// HasMisdatedList reports whether a Tick would date a revocation list anew.
func (s *State) HasMisdatedList(now time.Time) bool {
	return s.Grants != nil && s.Grants.Held.IsZero() &&
		slices.ContainsFunc(s.Grants.Authorities, func(a GrantAuthority) bool { return grants.IsDatedAhead(a.Updated, now) })
}

// Tick stores the running time while no other command does. It also replaces the revocation lists
// that are dated ahead.
type Tick struct{}

func (c *Tick) level() int { return clocks.Level }

func (c *Tick) apply(d *draft) error {
	if !d.HasMisdatedList(d.now) {
		return nil
	}
	d.ownGrants()
	for i := range d.Grants.Authorities {
		if a := &d.Grants.Authorities[i]; grants.IsDatedAhead(a.Updated, d.now) {
			d.bumpList(a)
		}
	}
	d.mapped = true
	return nil
}
