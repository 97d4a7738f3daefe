package units

import (
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/noded/system"
)

var allParts = []grants.Part{grants.PartRoots, grants.PartCertificate, grants.PartCRL, grants.PartValue}

// hasPart reports whether c writes the given part of a grant's files. A change that has Content set but
// specifies no part is assumed to write every part.
func (c Change) hasPart(part grants.Part) bool {
	named := map[grants.Part]bool{grants.PartRoots: c.Roots, grants.PartCertificate: c.Certificate, grants.PartCRL: c.CRL, grants.PartValue: c.Value}
	isUnspecific := c.Content && !c.Roots && !c.Certificate && !c.Value
	return named[part] || isUnspecific
}

// findLastChange returns the latest monotonic time at which the given part of the grant's files may
// have changed.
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

// dateChange records that the change c happened at the given time. The parts of the grant's files that
// c did not write keep their earlier times.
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

// listConfirmed finds out which of its current files the unit u certainly uses. For each of the unit's
// grants, the result lists the confirmed kinds of file, such as the certificate or the CRL. The result
// is nil unless the unit has a working main process.
//
// A file is confirmed if it last changed before systemd began to start the unit. A change during
// startup is too late, because ExecStartPre or a forking parent may already have read the file.
func (r *Reloader) listConfirmed(u *unit) (confirmed map[string][]grants.Part) {
	s := u.status
	isDated := s.Started != 0 && s.Started <= r.readClock()
	if s.State != system.UnitActive || !s.HasMainProcess || !isDated || r.findFailure(u) != "" {
		return nil
	}

	// For an automatic restart, systemd reports the time of the crash as the start time. The real start
	// was no earlier than when the unit was last seen stopped.
	started := max(s.Started, u.starts.stopped)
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
