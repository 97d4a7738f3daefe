// Package seen remembers which logins of one boot have been processed, so that reading the journal again
// doubles none. It does no I/O.
package seen

import (
	"cmp"
	"slices"
	"time"
)

// ID identifies a login within one boot. journald can give several entries the same time.
type ID struct {
	At  time.Duration `json:"at_ns"` // the time of the entry, on CLOCK_MONOTONIC
	PID int           `json:"pid"`   // the sshd process that logged it
}

func compareIDs(a, b ID) int { return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.PID, b.PID)) }

// Set holds the processed logins of one boot. The zero Set is empty.
type Set struct {
	// Before is the time before which all logins are in the set.
	Before time.Duration `json:"before_ns,omitempty"`

	// Later has the other logins, sorted by time. Logins between them may be missing.
	Later []ID `json:"later,omitempty"`
}

// Has reports whether the login is in the set.
func (s *Set) Has(id ID) bool {
	_, found := slices.BinarySearchFunc(s.Later, id, compareIDs)
	return found || id.At < s.Before
}

// Add adds a login, and reports whether it is new.
func (s *Set) Add(id ID) (isNew bool) {
	if s.Has(id) {
		return false
	}

	i, _ := slices.BinarySearchFunc(s.Later, id, compareIDs)
	s.Later = slices.Insert(s.Later, i, id)
	return true
}

// AddBefore adds all logins before the given time.
func (s *Set) AddBefore(t time.Duration) {
	s.Before = max(s.Before, t)
	s.Later = slices.Clone(s.Later[s.findIndex(s.Before):])
}

// ListAt returns the logins in Later that have exactly the given time.
func (s *Set) ListAt(t time.Duration) []ID { return s.Later[s.findIndex(t):s.findIndex(t+1)] }

// findIndex returns the index in s.Later of the first login that is not before t.
func (s *Set) findIndex(t time.Duration) int {
	i, _ := slices.BinarySearchFunc(s.Later, t, func(id ID, t time.Duration) int { return cmp.Compare(id.At, t) })
	return i
}

// FindEnd returns the latest time that the set knows of.
func (s *Set) FindEnd() time.Duration {
	if len(s.Later) == 0 {
		return s.Before
	}
	return s.Later[len(s.Later)-1].At
}
