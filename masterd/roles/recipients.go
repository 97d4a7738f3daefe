package roles

import (
	"slices"
	"time"

	"rolekey/internal/recipients"
	"rolekey/masterd/state"
)

// lastKeys is State.LastKeys, but a recipient key that nothing can be encrypted to is no
// replacement for one that works. The state cannot tell them apart: all releases must agree on it.
func lastKeys(s *state.State, name string, next *state.Admin, now time.Time) []string {
	const kind = "recipient key"
	kinds := s.LastKeys(name, next, now)
	old := s.Admin(name)
	if old == nil || old.Recipient == "" || next != nil && next.Recipient != "" || slices.Contains(kinds, kind) {
		return kinds
	}
	replaces := func(r state.Recipient) bool { return r.Name != name && recipients.Try(r.Key) == nil }
	if recipients.Try(old.Recipient) == nil && !slices.ContainsFunc(s.Recipients(), replaces) {
		kinds = append(kinds, kind)
	}
	return kinds
}

// locksOutEverybody reports whether a change takes the only recipient key from a cluster with
// autolock. The state refuses that even if it is forced. next is nil if the person is removed.
func locksOutEverybody(s *state.State, name string, next *state.Admin) bool {
	all := s.Recipients()
	return s.Lock.On && len(all) == 1 && all[0].Name == name && (next == nil || next.Recipient == "")
}
