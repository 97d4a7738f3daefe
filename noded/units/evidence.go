package units

import (
	"maps"
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/noded/system"
	"rolekey/rpc"
)

// systemctl reload succeeds even if the program keeps using its old files, or reads the new ones only
// later. So noded watches when the files are opened. If a unit was seen to read a file at its start, a
// CA rotation waits until that file is opened again around a reload. An open does not confirm that the
// file is in use: any process may open it, and a program may reject what it has read.
//
// All time.Duration fields in this file are readings of the monotonic clock.

const (
	// startTime is how long after a unit has become active a file open is still attributed to its
	// start. It allows for the polling delay, pollPause.
	startTime = 3 * time.Second
	// loadTime is how long a program may take to use a file that it has opened.
	loadTime = time.Second
	// openTime is how long noded waits after a reload for a changed file to be opened. If the unit is
	// known to read that file during startup, noded waits for staleTime instead.
	openTime  = 5 * time.Second
	staleTime = 20 * time.Second
	// maxOpens is how many recent open times are kept for each part of a grant's files, for comparison
	// with the unit's start time.
	maxOpens = 32
)

// evidence records when the files of a grant were opened, to judge whether the grant's unit reads them
// on a reload.
type evidence struct {
	Parts map[grants.Part]partEvidence `json:"parts,omitempty"`

	watched time.Duration // when watching the files began; 0 if they are not watched
	start   time.Duration // when the unit last started while its files were being watched
}

// partEvidence tracks the changes and opens of one part of a grant's files, such as its certificate.
type partEvidence struct {
	AtStart bool          `json:"at_start,omitempty"` // the unit was seen to read this file during startup
	Changed time.Duration `json:"changed,omitempty"`  // time of the last change; 0 if the unit has started or stopped since
	Since   time.Time     `json:"since,omitzero"`     // when the file began to have changes that nobody had read
	Opened  bool          `json:"opened,omitempty"`   // the changed file was opened within staleTime of a reload

	reloaded    time.Duration // when the first reload after the change ended
	from, until time.Duration // the interval in which an open is attributed to the last reload
	opened      time.Duration // time of the file open that set Opened
	opens       []time.Duration
}

func (e *evidence) updatePart(part grants.Part, update func(*partEvidence)) {
	if e.Parts == nil {
		e.Parts = map[grants.Part]partEvidence{}
	}
	r := e.Parts[part]
	update(&r)
	e.Parts[part] = r
}

func (e *evidence) updateParts(update func(*partEvidence)) {
	for part := range e.Parts {
		e.updatePart(part, update)
	}
}

func (e *evidence) hasPart(match func(partEvidence) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(e.Parts)), match)
}

func (e *evidence) noteChange(c Change, at time.Duration, now time.Time) {
	for _, part := range allParts {
		if !c.hasPart(part) {
			continue
		}

		e.updatePart(part, func(r *partEvidence) {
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
	e.updateParts(func(r *partEvidence) {
		if r.Changed != 0 {
			r.Changed = to
		}
	})
}

func (e *evidence) noteReload(began, ended time.Duration) {
	e.updateParts(func(r *partEvidence) {
		if r.Changed >= began {
			return
		}
		r.from, r.until = began, ended+staleTime
		if r.reloaded == 0 {
			// For the first reload after a change, also accept earlier opens: a program that watches
			// its files opens them before it is reloaded.
			r.reloaded = ended
			r.from = max(r.Changed, began-staleTime)
		}
	})
	e.matchOpens()
}

// noteOpen records that the given part of a grant's files was opened at the given time. It reports
// whether this event is the first sign that a reload has read a changed file; see matchOpens.
func (e *evidence) noteOpen(part grants.Part, at time.Duration) bool {
	e.updatePart(part, func(r *partEvidence) { r.opens = append(r.opens[max(0, len(r.opens)+1-maxOpens):], at) })
	return e.matchOpens()
}

// matchOpens finds the changed parts of the grant's files that were opened around the last reload, and
// sets their field Opened. It reports whether it found any new ones.
//
// A unit may never read some parts, such as the root certificates on a server that does not check
// clients. Such a part is treated as opened when the unit reopens any file that it read during startup.
func (e *evidence) matchOpens() (found bool) {
	var repeated []time.Duration
	for _, r := range e.Parts {
		if r.AtStart {
			repeated = append(repeated, r.opens...)
		}
	}

	e.updateParts(func(r *partEvidence) {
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

// noteStatus updates e from the unit's status s. systemd reported that status between the two given
// times.
//
// noteStatus clears the changes that a start or stop has made irrelevant, and records which files the
// unit read during startup. The files may not have been watched then, as during boot. In that case, the
// observations from the last watched startup are kept.
func (e *evidence) noteStatus(s system.UnitStatus, asked, now time.Duration) {
	if s.State == system.UnitUnknown || s.Started > now {
		return
	}

	isWatched := s.State == system.UnitActive && e.watched != 0 && e.watched < s.Started
	isInStart := func(at time.Duration) bool { return s.Started < at && at <= max(s.Started, s.Activated)+startTime }
	e.updateParts(func(r *partEvidence) {
		if r.Changed < s.Started || (s.State == system.UnitStopped && r.Changed < asked) {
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

// judgePart returns the state to report for one part of the grant's files after a reload, or "" if
// there is nothing to report. A revocation list is reported only if the unit read the list during
// startup, because many programs never read one.
//
// The parameter silent is true if systemd does not answer. noded then cannot tell whether the unit
// read the file during startup, so the part may be reported as still loading.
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
