package units

import (
	"slices"
	"time"
)

// kind is the action that a unit needs after a change of its files.
type kind string

const (
	kindReload  kind = "reload"
	kindRestart kind = "restart"
	kindCRL     kind = "crl"  // no action: the unit reads the new revocation lists at its next start
	kindLoss    kind = "loss" // a grant's files were removed, so the unit must not be restarted
)

// change records a completed change of a unit's files.
type change struct {
	Kind     kind          `json:"kind"`
	Grant    string        `json:"grant,omitempty"`
	At       time.Duration `json:"at"` // monotonic time of the change; 0 if it was before this boot
	Replaced Validity      `json:"replaced,omitzero"`
}

// Validity is the time in which a certificate is valid.
type Validity struct {
	NotBefore time.Time `json:"not_before"`
	NotAfter  time.Time `json:"not_after"`
}

// computeMargin returns the period before NotAfter in which the certificate is treated as about to
// expire: a tenth of its lifetime, but at most a day.
func (v Validity) computeMargin() time.Duration {
	return min(v.NotAfter.Sub(v.NotBefore)/10, 24*time.Hour)
}

// backlog lists the file changes that a unit has not loaded yet, oldest first.
type backlog []change

// addChange appends c to the backlog. Among similar changes (same kind and grant), it keeps only the
// first and the last. The first change shows which certificate the unit still uses. The last change is
// needed because only a later reload or restart brings the unit up to date.
func (b *backlog) addChange(c change) {
	similar := 0
	*b = append(slices.DeleteFunc(*b, func(o change) bool {
		if o.Kind != c.Kind || o.Grant != c.Grant || o.Replaced.NotAfter.IsZero() != c.Replaced.NotAfter.IsZero() {
			return false
		}
		similar++
		return similar > 1 && o.At <= c.At
	}), c)
}

func (b *backlog) dropChanges(match func(change) bool) { *b = slices.DeleteFunc(*b, match) }

func (b backlog) hasKind(k kind) bool {
	return slices.ContainsFunc(b, func(c change) bool { return c.Kind == k })
}

// listGrants returns the sorted names of the grants that have changes of kind k in the backlog.
func (b backlog) listGrants(k kind) (names []string) {
	for _, c := range b {
		if c.Kind == k {
			names = append(names, c.Grant)
		}
	}
	return sortUnique(names)
}

// findLoaded looks at the certificates that the unit still uses although they were replaced on disk,
// and returns the validity of the one that expires first. ok is false if there is none.
func (b backlog) findLoaded() (first Validity, ok bool) {
	seen := map[string]bool{}
	for _, c := range b {
		if c.Replaced.NotAfter.IsZero() || seen[c.Grant] {
			continue
		}
		seen[c.Grant] = true
		if !ok || c.Replaced.NotAfter.Before(first.NotAfter) {
			first, ok = c.Replaced, true
		}
	}
	return first, ok
}

// isUrgent reports whether a certificate that the unit has loaded is about to expire.
func (b backlog) isUrgent(now time.Time) bool {
	v, ok := b.findLoaded()
	return ok && v.NotAfter.Sub(now) <= v.computeMargin()
}

// isLastChance reports whether the unit's loaded certificate is so close to expiry that the unit must
// be restarted even though no master answers.
//
// The parameter place, a number from 0 to 1, staggers the restarts of different nodes. At 0, the
// threshold for the remaining validity is half of computeMargin. At 1, it is a tenth.
func (b backlog) isLastChance(now time.Time, place float64) bool {
	v, ok := b.findLoaded()
	return ok && v.NotAfter.Sub(now) <= time.Duration(float64(v.computeMargin())*(0.5-0.4*place))
}

func sortUnique(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
