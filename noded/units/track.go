package units

import (
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/grants"
)

// Grant describes a set of files that this node receives for a service, and the systemd unit that uses
// them.
type Grant struct {
	Name     string
	Unit     string // the unit to reload or restart; empty if there is none
	Restart  bool   // the unit is restarted, not reloaded
	HasFiles bool
	Check    ProbeTarget // the port at which to check the service; zero if there is none
}

// Change says how the files of a grant are going to change.
type Change struct {
	Grant    string   `json:"grant"`
	Content  bool     `json:"content,omitempty"` // the change requires a restart, unlike a change of the CRL alone
	CRL      bool     `json:"crl,omitempty"`     // the lists of revoked certificates change
	Replaced Validity `json:"replaced,omitzero"` // validity of the certificate being replaced; zero if none is

	// Roots, Certificate and Value say which parts of the grant's files are written; see grants.Part.
	Roots       bool `json:"roots,omitempty"`
	Certificate bool `json:"certificate,omitempty"`
	Value       bool `json:"value,omitempty"`
}

// grant is the saved state of a Grant. Its times are readings of the monotonic clock.
type grant struct {
	Unit    string        `json:"unit,omitempty"`
	Restart bool          `json:"restart,omitempty"`
	Changed time.Duration `json:"changed"`           // known or assumed time of the last content change, or noFiles
	Revised time.Duration `json:"revised"`           // time of the last Change with CRL set
	Writing *Change       `json:"writing,omitempty"` // the change that is announced but not finished, if any
	// Older has an entry for each part of the grant's files that the most recent change left untouched.
	// The value is the time at which that part last changed.
	Older map[grants.Part]time.Duration `json:"older,omitempty"`
	Check ProbeTarget                   `json:"check,omitzero"`
	Lost  bool                          `json:"lost,omitempty"` // the grant's files have been removed at some point
	evidence
}

// TrackGrants sets the list of grants that this node has. It must be called before their files are
// written or removed. When a unit is newly assigned to a grant, it is reloaded or restarted, unless it
// started after the last change of the grant's files.
func (r *Reloader) TrackGrants(list ...Grant) {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.news.Ring()

	for name, g := range r.grants {
		if !slices.ContainsFunc(list, func(o Grant) bool { return o.Name == name }) {
			if g.Unit != "" && !g.Restart && g.Changed != noFiles {
				r.lost[name] = lostGrant{Unit: g.Unit, At: r.readClock()}
			}
			r.releaseGrant(name, g)
			r.noteLoss(name, g)
			delete(r.grants, name)
			if g.Lost && r.needsEvidence(g) {
				r.former[name] = g
			}
		}
	}

	for _, g := range list {
		r.trackGrant(g)
	}
	r.watchGrants()

	for _, u := range r.units {
		if !r.hasGrant(u, func(g *grant) bool { return g.Restart }) {
			r.dropChanges(u, func(c change) bool { return c.Kind != kindReload })
			if !r.isRestarting(u) {
				u.OpenRestart = nil
			}
		}
	}

	if err := r.saveNewReloads(); err != nil {
		r.cfg.Log.Warn("The list of units to reload is not written", zap.Error(err))
	}
}

func (r *Reloader) trackGrant(next Grant) {
	g, known := r.grants[next.Name]
	if !known {
		g = &grant{Changed: noFiles}
		if old := r.former[next.Name]; old != nil && old.Unit == next.Unit {
			g.Unit = old.Unit
			g.Lost = true
			g.Parts = old.Parts
			g.updateParts(func(p *partEvidence) { *p = partEvidence{AtStart: p.AtStart} })
		}
		delete(r.former, next.Name)
		delete(r.lost, next.Name)
		r.grants[next.Name] = g
	}

	g.Check = next.Check
	if next.Unit != "" {
		r.ensureUnit(next.Unit)
	}
	if next.HasFiles && g.Changed == noFiles {
		g.Changed = r.readClock()
		g.Older = nil
	}

	if g.Unit == next.Unit && g.Restart == next.Restart {
		if !next.HasFiles {
			r.noteLoss(next.Name, g)
		}
		return
	}

	r.releaseGrant(next.Name, g)
	g.Unit = next.Unit
	g.Restart = next.Restart
	g.evidence = evidence{}

	switch {
	case !next.HasFiles:
		g.Changed = noFiles
	case g.Restart:
		r.addChanges(g, Change{Grant: next.Name, Content: true, CRL: g.Revised > 0})
	case g.Unit != "" && known:
		// Reload only for a grant that was already tracked. If an untracked grant has files, an earlier
		// release wrote them, and has already reloaded the unit.
		u := r.ensureUnit(g.Unit)
		r.markDue(u)
		u.addReload(max(g.Changed, g.Revised))
	}
}

// noFiles is the value of grant.Changed while the grant has no files.
const noFiles time.Duration = -1

// releaseGrant cancels any pending restart of g's unit for changes of the grant with the given name.
func (r *Reloader) releaseGrant(name string, g *grant) {
	if g.Restart {
		r.dropChanges(r.ensureUnit(g.Unit), func(c change) bool { return c.Grant == name })
	}
}

// noteLoss records that the files of the grant g are being removed. The grant's unit may be unable to
// start without these files. So noteLoss also blocks the restarts that other grants request for the
// same unit.
func (r *Reloader) noteLoss(name string, g *grant) {
	if g.Restart && g.Changed != noFiles {
		r.ensureUnit(g.Unit).Backlog.addChange(change{Kind: kindLoss, Grant: name, At: r.readClock()})
	}
	g.Lost = g.Lost || g.Changed != noFiles
	g.Changed = noFiles
}

// hasGrant reports whether match is true for any grant whose unit is u.
func (r *Reloader) hasGrant(u *unit, match func(*grant) bool) bool {
	for _, g := range r.grants {
		if g.Unit == u.name && match(g) {
			return true
		}
	}
	return false
}

// isWriting reports whether a change of files is in progress that will require a restart of u.
func (r *Reloader) isWriting(u *unit) bool {
	return r.hasGrant(u, func(g *grant) bool { return g.Restart && g.Writing != nil && g.Writing.Content })
}

func (r *Reloader) needsRestart(u *unit) bool {
	return r.isRestarting(u) || u.Backlog.hasKind(kindRestart) || r.isWriting(u)
}

// AnnounceChanges records that the files of tracked grants are about to change. Each grant may have
// only one change in progress. It returns once the record would survive a crash of this process. The
// caller must then call finish exactly once, with the names of the grants whose files did change.
func (r *Reloader) AnnounceChanges(changes ...Change) (finish func(changed ...string), err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.collectOpens()
	restarts := false
	for _, c := range changes {
		if g := r.grants[c.Grant]; g != nil {
			if g.Restart {
				r.markDue(r.ensureUnit(g.Unit))
			}
			g.Writing = &c
			restarts = restarts || (g.Restart && c.Content)
		}
	}

	if err := r.saveRecords(); err != nil && restarts {
		// Fail only if a restart could be lost. Other changes go ahead, so that a disk error cannot
		// hold back a revocation.
		r.finishChanges(changes, nil)
		return nil, fmt.Errorf("remember units to restart: %w", err)
	}

	return func(changed ...string) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.finishChanges(changes, changed)
	}, nil
}

func (r *Reloader) finishChanges(changes []Change, changed []string) {
	r.watchGrants()
	r.collectOpens() // record these opens before the change, since they may be of the old files
	for _, c := range changes {
		if g := r.grants[c.Grant]; g != nil {
			if slices.Contains(changed, c.Grant) {
				r.completeChange(g, c, r.readClock())
			}
			g.Writing = nil
		}
	}
	r.news.Ring()
}

func (r *Reloader) completeChange(g *grant, c Change, at time.Duration) {
	hadFiles := g.Changed != noFiles
	g.dateChange(c, at)
	if g.Restart {
		r.addChanges(g, c)
	}
	if r.needsEvidence(g) && (hadFiles || g.Lost) {
		// A grant's very first files are not tracked, because the unit cannot be using an older version
		// of them.
		c.CRL = c.CRL || (!hadFiles && c.Roots)
		g.noteChange(c, at, r.cfg.Now().UTC())
	}
}

// addChanges adds c, the latest change of g, to the backlog of g's unit. It is for grants that restart
// their unit.
func (r *Reloader) addChanges(g *grant, c Change) {
	u := r.ensureUnit(g.Unit)
	if c.Content {
		r.markDue(u)
		u.Backlog.dropChanges(func(o change) bool { return o.Kind == kindLoss && o.Grant == c.Grant })
		u.Backlog.addChange(change{Kind: kindRestart, Grant: c.Grant, At: g.Changed, Replaced: c.Replaced})
		u.restart.next = time.Time{}
	}
	if c.CRL {
		u.Backlog.addChange(change{Kind: kindCRL, Grant: c.Grant, At: g.Revised})
	}
}

// PauseRestarts holds back restarts that are not urgent until resume is called, so that a series
// of changes needs one restart.
func (r *Reloader) PauseRestarts() (resume func()) {
	add := func(n int) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.paused += n
		r.news.Ring()
	}
	add(1)
	return func() { add(-1) }
}
