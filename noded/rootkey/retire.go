package rootkey

import (
	"slices"
	"time"

	"rolekey/cluster"
)

// inMemoryName is the placeholder for an in-memory key in a list of destroyed files.
const inMemoryName = "ssh key in memory"

// Retire destroys the keys that the map has stopped listing for this node. The parameter listed
// holds the keys that the map currently lists.
//
// A key that has never been in the map may be about to be added, so Retire normally keeps it. Such a
// key is destroyed only if a newer key in the map has replaced it, or if it predates the given time.
func (s *Set) Retire(listed []cluster.SSHKey, node cluster.NodeID, before time.Time) (removed []string, problems []error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, l := range listed {
		s.listed[string(l.Blob)] = true
	}

	list, err := s.readKeys()
	if err != nil {
		return nil, []error{err}
	}

	// The first key has been replaced if the second key is newer and is in the map. The keys are sorted
	// by age only among keys in the same storage (file or memory).
	replaced := len(list) == 2 && list[0].Storage() == list[1].Storage() && slices.ContainsFunc(listed, list[1].Public.Equal)
	gone := func(k Key) bool {
		first := string(k.Public.Blob) == string(list[0].Public.Blob)
		return !slices.ContainsFunc(listed, k.Public.Equal) && (s.listed[string(k.Public.Blob)] || (replaced && first) || k.Changed.Before(before))
	}
	if !slices.ContainsFunc(list, gone) {
		return nil, nil
	}
	return s.drop(gone, node)
}

// drop destroys the keys for which gone returns true.
func (s *Set) drop(gone func(Key) bool, node cluster.NodeID) (removed []string, problems []error) {
	list, err := s.readKeys()
	if err != nil {
		return nil, []error{err}
	}

	var keep []cluster.SSHKey
	files := 0
	for _, k := range list {
		switch {
		case k.Path == "":
		case gone(k):
			files++
		default:
			keep = append(keep, k.Public)
		}
	}

	s.memory = slices.DeleteFunc(s.memory, func(k Key) bool {
		if gone(k) {
			removed = append(removed, inMemoryName)
			return true
		}
		return false
	})

	if files > 0 {
		out, left := s.dir.Keep(keep, node)
		removed = append(removed, out...)
		problems = append(problems, left...)
	}

	_, _ = s.readKeys()
	return removed, problems
}

// Destroy destroys all keys. It returns what it removed, and an error for each
// file that is still there.
func (s *Set) Destroy() (removed []string, problems []error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	removed, problems = s.dir.Destroy()
	if len(s.memory) > 0 {
		removed = append(removed, inMemoryName)
	}
	s.memory = nil
	s.listed = map[string]bool{}
	s.known = nil
	s.made.forget()
	return removed, problems
}
