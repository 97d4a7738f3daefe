package state

import (
	"cmp"
	"slices"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/grants"
)

// RunningTime measures elapsed time independently of the wall clock, so that a wrong date cannot make
// the state drop records too early. It is zero below feature level clocks.Level. The rules are in
// cluster/README.rst.
type RunningTime struct {
	// Total is how long the cluster has had a master, measured by the masters' monotonic clocks. It is
	// a lower bound.
	Total time.Duration `json:"total"`

	// Date tracks the timestamps of the commands, but advances at most twice as fast as Total, and
	// never goes back. So if the clock jumps ahead by a day, Date takes a day to catch up. It is zero
	// if there are no service CAs.
	Date time.Time `json:"date,omitzero"`
}

// advanceRunningTime raises d.Running.Total to total, the running time that a command carries, and
// advances d.Running.Date accordingly.
func (d *draft) advanceRunningTime(total time.Duration) {
	r := &d.Running
	if d.FeatureLevel < clocks.Level || total <= r.Total {
		return
	}
	if !r.Date.IsZero() {
		r.Date = cluster.PickLaterExpiry(r.Date, cluster.PickEarlierExpiry(d.now, r.Date.Add(2*(total-r.Total))))
	}
	r.Total = total
}

// startRunningDate initializes RunningTime.Date once there is a service CA, and clears it when there is
// none.
func (d *draft) startRunningDate() {
	if d.Grants == nil || len(d.Grants.Authorities) == 0 {
		d.Running.Date = time.Time{}
	} else if d.Running.Total > 0 && d.Running.Date.IsZero() {
		d.Running.Date = d.now
	}
}

// LimitDate returns now, capped at the latest date that is plausible given how long the cluster has
// been running. The cap guards against a clock that has jumped ahead.
func (s *State) LimitDate(now time.Time) time.Time {
	if s.Running.Date.IsZero() {
		return now
	}
	return cluster.PickEarlierExpiry(now, s.Running.Date.Add(maxDateLead))
}

// maxDateLead is how far a stored date may be ahead of a later command's timestamp. A date that is
// further ahead must come from a wrong clock. The limit exceeds the lead that normal operation can
// cause: nodes date their own reports of host keys, and a node's clock may be five minutes off either
// way. The limit is also longer than the interval between two Tick commands.
const maxDateLead = 15 * time.Minute

// isMisdated reports whether a stored date is so far ahead of the current time that the date must come
// from a wrong clock. The result is always false below feature level clocks.Level.
func (s *State) isMisdated(stored, now time.Time) bool {
	return s.FeatureLevel >= clocks.Level && stored.Sub(now) > maxDateLead
}

// computeKeep returns the value that RunningTime.Total will have after the given duration. Records
// store this value in their Keep field, as an expiry that does not depend on the wall clock. The result
// is zero below feature level clocks.Level.
func (s *State) computeKeep(life time.Duration) time.Duration {
	if s.FeatureLevel < clocks.Level {
		return 0
	}
	return s.Running.Total + life
}

// resolveKeep returns a record's expiry as a value of RunningTime.Total, given the record's Keep field.
// The field is zero in records written below feature level clocks.Level. For these records, the longest
// certificate lifetime is assumed.
func resolveKeep(keep time.Duration) time.Duration { return cmp.Or(keep, grants.MaxLifetime) }

// joinKeeps returns the later of two expiries in running time, for the Keep field of a merged record.
func joinKeeps(a, b time.Duration) time.Duration {
	if resolveKeep(a) < resolveKeep(b) {
		return b
	}
	return a
}

// hasRunOut reports whether the cluster's running time has reached keep, the expiry of a record.
func (s *State) hasRunOut(keep time.Duration) bool { return s.Running.Total >= resolveKeep(keep) }

// mayPrune reports whether a record can be dropped because its certificates have expired. The
// parameters until and keep give the expiry as a date and as a value of RunningTime.Total. From
// feature level clocks.Level on, both must have been reached. Below that level, the date alone
// decides.
func (s *State) mayPrune(until time.Time, keep time.Duration, now time.Time) bool {
	return !now.Before(until) && (s.FeatureLevel < clocks.Level || s.hasRunOut(keep))
}

// findLastKeep returns the running time by which the service certificates issued to all nodes will have
// expired. It returns zero below feature level clocks.Level.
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

// limitIssues makes room if i has more than maxLive certificate batches. It drops the oldest batches
// that have expired either by date or in running time, whereas normal pruning requires both.
func (d *draft) limitIssues(i *Issued) {
	for d.FeatureLevel >= clocks.Level && i.live() > maxLive {
		at := slices.IndexFunc(i.Live, func(s IssuedSpan) bool { return !d.now.Before(s.Until) || d.hasRunOut(s.Keep) })
		if at < 0 {
			return
		}
		i.Live = slices.Delete(i.Live, at, at+1)
	}
}

// limitRevoked makes room if the revocation lists have more than MaxRevoked entries in total. It drops
// entries whose expiry date has passed, earliest first, without waiting for the running time to agree.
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
	last := cluster.PickEarlierExpiry(ends[excess-1], d.now)

	for i := range d.Grants.Authorities {
		a := &d.Grants.Authorities[i]
		if kept := dropRecords(a.Revoked, func(r Revoked) bool { return !r.Until.After(last) }); len(kept) < len(a.Revoked) {
			a.Revoked = kept
			d.bumpList(a)
		}
	}
}

// HasMisdatedList reports whether a revocation list is dated in the future, so that a Tick command
// would replace it.
func (s *State) HasMisdatedList(now time.Time) bool {
	return s.Grants != nil && s.Grants.Held.IsZero() &&
		slices.ContainsFunc(s.Grants.Authorities, func(a GrantAuthority) bool { return grants.IsDatedAhead(a.Updated, now) })
}

// Tick is an empty command that stores the cluster's running time when there are no other commands to
// carry it. It also replaces revocation lists that are dated in the future.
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
	d.mapMayChange = true
	return nil
}
