package units

import (
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/grants"
	"rolekey/noded/internal/handshake"
)

// Grant is a grant of this node.
type Grant struct {
	Name     string
	Unit     string // "": none
	Restart  bool   // the unit is restarted, not reloaded
	HasFiles bool
	Check    handshake.Target // zero: none
}

// Change says how the files of a grant are going to change.
type Change struct {
	Grant    string   `json:"grant"`
	Content  bool     `json:"content,omitempty"` // something changes that needs a restart
	CRL      bool     `json:"crl,omitempty"`     // the lists of revoked certificates change
	Replaced Validity `json:"replaced,omitzero"` // of the certificate that goes; zero: none does
	// These say which parts are written; see grants.Part.
	Roots       bool `json:"roots,omitempty"`
	Certificate bool `json:"certificate,omitempty"`
	Value       bool `json:"value,omitempty"`
}

// grant is what is remembered about a Grant. The times are by the monotonic clock.
type grant struct {
	Unit    string        `json:"unit,omitempty"`
	Restart bool          `json:"restart,omitempty"`
	Changed time.Duration `json:"changed"`           // the last Change with Content
	Revised time.Duration `json:"revised"`           // the last Change with CRL
	Writing *Change       `json:"writing,omitempty"` // announced, and not complete
	// Older has the last changes of the parts that the one at Changed has left alone.
	Older map[grants.Part]time.Duration `json:"older,omitempty"`
	Check handshake.Target              `json:"check,omitzero"`
	Lost  bool                          `json:"lost,omitempty"` // it has been without its files after it had some
	evidence
}

// TrackGrants says which grants this node has. It must be called before their files are written
// or removed. A unit that a grant begins to name is due, unless it started after the last change
// of the files.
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
			if !r.isInTurn(u) {
				u.Turn = nil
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
			g.updateParts(func(p *reading) { *p = reading{AtStart: p.AtStart} })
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
	case g.Unit != "" && known: // an earlier release has reloaded the units of unknown grants
		u := r.ensureUnit(g.Unit)
		r.markDue(u)
		u.addReload(max(g.Changed, g.Revised))
	}
}

// noFiles is grant.Changed of a grant without files.
const noFiles time.Duration = -1

// releaseGrant frees a unit from restarts for a grant.
func (r *Reloader) releaseGrant(name string, g *grant) {
	if g.Restart {
		r.dropChanges(r.ensureUnit(g.Unit), func(c change) bool { return c.Grant == name })
	}
}

// noteLoss notes that the files of a grant go. Its unit may be unable to start without them, so it
// is not restarted for other grants either.
func (r *Reloader) noteLoss(name string, g *grant) {
	if g.Restart && g.Changed != noFiles {
		r.ensureUnit(g.Unit).Backlog.addChange(change{Kind: kindLoss, Grant: name, At: r.readClock()})
	}
	g.Lost = g.Lost || g.Changed != noFiles
	g.Changed = noFiles
}

// hasGrant reports whether a matching grant names a unit.
func (r *Reloader) hasGrant(u *unit, match func(*grant) bool) bool {
	for _, g := range r.grants {
		if g.Unit == u.name && match(g) {
			return true
		}
	}
	return false
}

// isWriting reports whether files are being written after which a unit is restarted.
func (r *Reloader) isWriting(u *unit) bool {
	return r.hasGrant(u, func(g *grant) bool { return g.Restart && g.Writing != nil && g.Writing.Content })
}

func (r *Reloader) needsRestart(u *unit) bool {
	return r.isInTurn(u) || u.Backlog.hasKind(kindRestart) || r.isWriting(u)
}

// AnnounceChanges announces changes of tracked grants, one of each at a time. It returns when they
// would survive the end of this process. The caller must call finish, once, with the grants whose
// files did change.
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
	if err := r.saveRecords(); err != nil && restarts { // a revocation is not held back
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
	r.collectOpens() // these may be of the former files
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
	if r.needsEvidence(g) && (hadFiles || g.Lost) { // of its first files, the unit has no former content
		c.CRL = c.CRL || (!hadFiles && c.Roots)
		g.noteChange(c, at, r.cfg.Now().UTC())
	}
}

// addChanges adds the last change of a grant to the backlog of the unit that it restarts.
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
