package units

import (
	"maps"
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/internal/unitctl"
	"rolekey/rpc"
)

// systemctl reload succeeds even if the program keeps its former files, or reads the new ones later. So
// a unit that has read a file at its start holds a rotation until the file is opened around a reload.
// That confirms nothing: anybody may open a file, and a program may reject what it has read. All durations
// in this file's types are times by the monotonic clock.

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
	Changed time.Duration `json:"changed,omitempty"`  // 0: the unit has started or stopped since the last change
	Since   time.Time     `json:"since,omitzero"`     // of the first change that was not opened
	Opened  bool          `json:"opened,omitempty"`   // the last change was opened within staleTime of a reload

	reloaded    time.Duration // when the first reload after the change ended
	from, until time.Duration // between which an open belongs to the last reload
	opened      time.Duration // the open that has set Opened
	opens       []time.Duration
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
	for _, part := range allParts {
		if !c.hasPart(part) {
			continue
		}
		e.updatePart(part, func(r *reading) {
			if r.Changed == 0 || r.Opened {
				r.Since = now
			}
			r.Changed = at
			r.Opened = false
			r.reloaded = 0
			r.until = 0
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
		if r.Changed >= began {
			return
		}
		r.from, r.until = began, ended+staleTime
		if r.reloaded == 0 { // a program that watches its files opens them before the reload
			r.reloaded = ended
			r.from = max(r.Changed, began-staleTime)
		}
	})
	e.matchOpens()
}

// noteOpen reports whether the open belongs to a reload that had none.
func (e *evidence) noteOpen(part grants.Part, at time.Duration) bool {
	e.updatePart(part, func(r *reading) { r.opens = append(r.opens[max(0, len(r.opens)+1-maxOpens):], at) })
	return e.matchOpens()
}

// matchOpens sets Opened, and reports whether it did. If a unit repeats what it did at its start, no open
// is awaited of the parts that it has never opened, such as the roots of a server without client
// certificates.
func (e *evidence) matchOpens() (found bool) {
	var repeated []time.Duration
	for _, r := range e.Parts {
		if r.AtStart {
			repeated = append(repeated, r.opens...)
		}
	}

	e.updateParts(func(r *reading) {
		if r.Changed == 0 || r.Opened {
			return
		}

		opens := r.opens
		if !r.AtStart && len(opens) == 0 {
			opens = repeated
		}
		for _, at := range opens {
			if r.from < at && at <= r.until {
				r.Opened = true
				r.opened = max(r.opened, at)
				found = true
			}
		}
	})

	return found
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
		if r.Changed < s.Started || (s.State == unitctl.Stopped && r.Changed < asked) {
			r.Changed = 0
		}
		if isWatched {
			r.AtStart = (r.AtStart && e.start == s.Started) || slices.ContainsFunc(r.opens, isInStart)
		}
	})
	if isWatched {
		e.start = s.Started
	}
}

// judgePart returns "" if there is nothing to report. Many programs read no list of revoked certificates.
// While systemd is silent, it is not known whether earlier opens belong to a start.
func (e *evidence) judgePart(part grants.Part, now time.Duration, silent bool) rpc.UnopenedState {
	r := e.Parts[part]
	waited := now - max(r.Changed, r.reloaded)
	isExpected := r.AtStart && e.watched != 0
	isLoaded := r.Opened && (r.opened == 0 || now-r.opened >= loadTime)
	switch {
	case r.Changed == 0, part == grants.PartCRL && !isExpected:
		return ""
	case isLoaded:
		return rpc.UnopenedUnconfirmed
	case r.Opened, waited < openTime, isExpected && waited < staleTime:
		return rpc.UnopenedLoading
	case isExpected:
		return rpc.UnopenedStale
	case silent:
		return rpc.UnopenedLoading
	}
	return rpc.UnopenedUnconfirmed
}
