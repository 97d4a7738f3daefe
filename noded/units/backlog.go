package units

import (
	"slices"
	"time"
)

// kind says what a change needs.
type kind string

const (
	kindReload  kind = "reload"
	kindRestart kind = "restart"
	kindCRL     kind = "crl"  // nothing: the unit reads the lists when it starts again
	kindLoss    kind = "loss" // no restart: the files of a grant are gone
)

// change is a complete change of a unit's files.
type change struct {
	Kind     kind          `json:"kind"`
	Grant    string        `json:"grant,omitempty"`
	At       time.Duration `json:"at"` // by the monotonic clock; 0: before this boot
	Replaced Validity      `json:"replaced,omitzero"`
}

// Validity is the time in which a certificate is valid.
type Validity struct {
	NotBefore time.Time `json:"not_before"`
	NotAfter  time.Time `json:"not_after"`
}

// computeMargin returns how long before its end a certificate is about to expire.
func (v Validity) computeMargin() time.Duration {
	return min(v.NotAfter.Sub(v.NotBefore)/10, 24*time.Hour)
}

// backlog has the changes that a unit has not loaded, the oldest first.
type backlog []change

// addChange adds a change. Of similar ones, it keeps the first, which tells what the unit has
// loaded, and the last, which tells when it has loaded all.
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

// listGrants returns the grants with changes of a kind, sorted.
func (b backlog) listGrants(k kind) (names []string) {
	for _, c := range b {
		if c.Kind == k {
			names = append(names, c.Grant)
		}
	}
	return sortUnique(names)
}

// findLoaded returns the certificate that expires first among those that the unit has loaded and
// that were replaced on the disk.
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

// isLastChance reports whether a node that reaches no master must restart the unit. place is from
// 0 to 1: the nodes share the time from half of the margin to a tenth of it.
func (b backlog) isLastChance(now time.Time, place float64) bool {
	v, ok := b.findLoaded()
	return ok && v.NotAfter.Sub(now) <= time.Duration(float64(v.computeMargin())*(0.5-0.4*place))
}

func sortUnique(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
