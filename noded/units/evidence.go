package units

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/internal/unitctl"
	"rolekey/rpc"
)

// systemctl reload succeeds even if the program keeps its former files, or reads the new ones later. So
// a unit confirms a change by opening a file. All durations in this file's types are times by the
// monotonic clock.

const (
	// startTime is how long after a unit has become active an open belongs to its start. It includes pollPause.
	startTime = 3 * time.Second
	// loadTime is how long a program may take to use a file that it has opened.
	loadTime = time.Second
	// openTime is how long an open is awaited after a reload. staleTime takes its place if the unit has
	// read the file at its start.
	openTime  = 5 * time.Second
	staleTime = 20 * time.Second
	// maxOpens is the number of times that are kept to compare them with a start.
	maxOpens = 32
)

// evidence is what is known of how the unit of a grant reads its files.
type evidence struct {
	Parts map[grants.Part]reading `json:"parts,omitempty"`

	watched time.Duration // since when; 0: the files are not watched
	start   time.Duration // the last one that was watched
}

// reading is what is known of one part.
type reading struct {
	AtStart bool          `json:"at_start,omitempty"` // the unit was seen to read it at its start
	Changed time.Duration `json:"changed,omitempty"`  // 0: the unit has confirmed the last change
	Since   time.Time     `json:"since,omitzero"`     // of the first change that it has not confirmed

	reloaded  time.Duration // when the first reload after the change ended
	confirmed time.Duration // when an open last confirmed a change
	opens     []time.Duration
}

func (e *evidence) updatePart(part grants.Part, update func(*reading)) {
	if e.Parts == nil {
		e.Parts = map[grants.Part]reading{}
	}
	r := e.Parts[part]
	update(&r)
	e.Parts[part] = r
}

func (e *evidence) updateParts(update func(*reading)) {
	for part := range e.Parts {
		e.updatePart(part, update)
	}
}

func (e *evidence) hasPart(match func(reading) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(e.Parts)), match)
}

func (e *evidence) noteChange(c Change, at time.Duration, now time.Time) {
	for part, changes := range map[grants.Part]bool{grants.PartRoots: c.Roots, grants.PartCertificate: c.Certificate, grants.PartCRL: c.CRL, grants.PartValue: c.Value} {
		if !changes {
			continue
		}
		e.updatePart(part, func(r *reading) {
			if r.Changed == 0 {
				r.Since = now
			}
			r.Changed, r.reloaded = at, 0
		})
	}
}

func (e *evidence) moveChanges(to time.Duration) {
	e.updateParts(func(r *reading) {
		if r.Changed != 0 {
			r.Changed = to
		}
	})
}

func (e *evidence) noteReload(began, ended time.Duration) {
	e.updateParts(func(r *reading) {
		if r.Changed < began {
			r.reloaded = cmp.Or(r.reloaded, ended)
		}
	})
}

// noteOpen reports whether the open confirms a change. A unit that repeats what it did at its start
// also confirms the parts that it has never opened, such as the roots for a server without client
// certificates.
func (e *evidence) noteOpen(part grants.Part, at time.Duration) (confirms bool) {
	confirm := func(r *reading) {
		if r.Changed != 0 {
			r.Changed, r.confirmed, confirms = 0, at, true
		}
	}
	e.updatePart(part, func(r *reading) {
		confirm(r)
		r.opens = append(r.opens[max(0, len(r.opens)+1-maxOpens):], at)
	})
	e.updateParts(func(r *reading) {
		if e.Parts[part].AtStart && !r.AtStart && len(r.opens) == 0 {
			confirm(r)
		}
	})
	return confirms
}

// noteStatus takes what systemd has said of the unit between asked and now. Of a start that was not
// watched, such as one during the boot, it assumes that it was like the last one.
func (e *evidence) noteStatus(s unitctl.Status, asked, now time.Duration) {
	if s.State == unitctl.Unknown || s.Started > now {
		return
	}
	isWatched := s.State == unitctl.Active && e.watched != 0 && e.watched < s.Started
	isInStart := func(at time.Duration) bool { return s.Started < at && at <= max(s.Started, s.Activated)+startTime }
	e.updateParts(func(r *reading) {
		if r.Changed < s.Started || s.State == unitctl.Stopped && r.Changed < asked {
			r.Changed = 0
		}
		if isWatched {
			r.AtStart = r.AtStart && e.start == s.Started || slices.ContainsFunc(r.opens, isInStart)
		}
	})
	if isWatched {
		e.start = s.Started
	}
}

// judgePart returns "" if there is nothing to report. Many programs read no list of revoked certificates.
func (e *evidence) judgePart(part grants.Part, now time.Duration) rpc.UnopenedState {
	r := e.Parts[part]
	waited, isExpected := now-max(r.Changed, r.reloaded), r.AtStart && e.watched != 0
	switch {
	case part == grants.PartCRL && !isExpected, r.Changed == 0 && (r.confirmed == 0 || now-r.confirmed >= loadTime):
		return ""
	case r.Changed == 0, waited < openTime, isExpected && waited < staleTime:
		return rpc.UnopenedLoading
	case isExpected:
		return rpc.UnopenedStale
	}
	return rpc.UnopenedUnconfirmed
}
