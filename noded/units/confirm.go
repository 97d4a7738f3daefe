package units

import (
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/internal/unitctl"
)

var allParts = []grants.Part{grants.PartRoots, grants.PartCertificate, grants.PartCRL, grants.PartValue}

// hasPart reports whether a change writes a part. Content of which it names no part may be any.
func (c Change) hasPart(part grants.Part) bool {
	named := map[grants.Part]bool{grants.PartRoots: c.Roots, grants.PartCertificate: c.Certificate, grants.PartCRL: c.CRL, grants.PartValue: c.Value}
	isUnspecific := c.Content && !c.Roots && !c.Certificate && !c.Value
	return named[part] || isUnspecific
}

// findLastChange returns a time after which a part has not changed.
func (g *grant) findLastChange(part grants.Part) time.Duration {
	at, isOlder := g.Older[part]
	if !isOlder {
		at = g.Changed
	}
	if part == grants.PartCRL {
		return max(at, g.Revised)
	}
	return at
}

// dateChange notes when a change was complete.
func (g *grant) dateChange(c Change, at time.Duration) {
	if c.Content {
		older := map[grants.Part]time.Duration{}
		for _, part := range allParts {
			if g.Changed != noFiles && !c.hasPart(part) {
				older[part] = g.findLastChange(part)
			}
		}
		g.Changed, g.Older = at, older
	}
	if c.CRL {
		g.Revised = at
	}
}

// listConfirmed returns the parts of each grant that are older than the unit's main process. The
// beginning of the start counts, because ExecStartPre or a parent that forks may read the files.
func (r *Reloader) listConfirmed(u *unit) (confirmed map[string][]grants.Part) {
	s := u.status
	isDated := s.Started != 0 && s.Started <= r.readClock()
	if s.State != unitctl.Active || !s.HasMainProcess || !isDated || r.findFailure(u) != "" {
		return nil
	}
	started := max(s.Started, u.starts.stopped) // systemd dates an automatic restart by the crash
	for name, g := range r.grants {
		if g.Unit != u.name || g.Changed == noFiles {
			continue
		}
		if confirmed == nil {
			confirmed = map[string][]grants.Part{}
		}
		confirmed[name] = slices.DeleteFunc(slices.Clone(allParts), func(part grants.Part) bool {
			return g.findLastChange(part) >= started || (g.Writing != nil && g.Writing.hasPart(part))
		})
	}
	return confirmed
}
