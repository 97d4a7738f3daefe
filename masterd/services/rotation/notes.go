package rotation

import (
	"slices"
	"time"

	"rolekey/masterd/state"
)

// WantsRoot reports whether CA a needs a new root certificate, because its newest one is exposed or
// old, or a renewal was requested.
func WantsRoot(a *state.GrantAuthority, now time.Time) bool {
	return a.Known || (a.Rotation != nil && a.Rotation.Requested) || isOld(a.NewestRoot(), now)
}

// FollowNotes returns a copy of the given notes that is up to date with s. A note is the master's
// in-memory record of a CA rotation that the replicated state does not store.
//
// Notes are mainly for rotations that a root certificate's age has made necessary, and for those that
// began below feature level state.LevelServices. A new master reconstructs the notes from s, and assumes
// the worst where s lacks information.
func FollowNotes(notes map[string]state.GrantRotation, s *state.State, now time.Time) map[string]state.GrantRotation {
	next := map[string]state.GrantRotation{}
	for _, a := range ListAuthorities(s) {
		note, noted := notes[a.Name]
		switch {
		case a.Rotation != nil || (!noted && len(a.Roots) == 1 && !WantsRoot(&a, s.LimitDate(now)) && s.Grants.Held.IsZero()):
			continue
		case !noted:
			note = reconstructRotation(s, &a, now)
		case a.Known:
			note = addLosses(note, s, &a)
		}
		next[a.Name] = note
	}
	return next
}

// reconstructRotation infers the record of a rotation from the CA's root certificates. Unless one of
// them is old enough to explain the rotation, it assumes that a CA key was exposed.
func reconstructRotation(s *state.State, a *state.GrantAuthority, now time.Time) state.GrantRotation {
	note := state.GrantRotation{Since: now.UTC().Truncate(time.Second)}
	made := listCreationTimes(a)
	if len(made) > 1 && made[1].Before(now) {
		note.Since = made[1]
	}
	note.Exposed = !slices.ContainsFunc(a.Roots, func(r state.GrantRoot) bool { return isOld(&r, now) })
	return addLosses(note, s, a)
}

// addLosses adds former candidates to the given record of CA a's rotation, and returns the result. A
// former candidate is added if it knows the key of a root certificate that is still trusted.
func addLosses(note state.GrantRotation, s *state.State, a *state.GrantAuthority) state.GrantRotation {
	made := listCreationTimes(a)
	lost := slices.DeleteFunc(s.ListLostRoles(), func(l state.LostRole) bool {
		isNoted := slices.ContainsFunc(note.Lost, func(n state.LostRole) bool { return n.Node == l.Node && n.Time.Equal(l.Time) })
		return isNoted || (len(made) > 0 && l.Time.Before(made[0]))
	})
	if len(lost) > 0 {
		return note.WithLoss(lost)
	}
	note.Exposed = note.Exposed || a.Known
	return note
}

// listCreationTimes returns the creation times of the CA's root certificates, oldest first.
func listCreationTimes(a *state.GrantAuthority) (times []time.Time) {
	for i := range a.Roots {
		if made, _, ok := readValidity(&a.Roots[i]); ok {
			times = append(times, made)
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	return times
}

// FindRotation returns the record of CA a's rotation, from the replicated state or else from in.Notes.
// It returns false if the CA is not being rotated.
func (in *Input) FindRotation(a *state.GrantAuthority) (state.GrantRotation, bool) {
	if a.Rotation != nil {
		return *a.Rotation, true
	}
	note, ok := in.Notes[a.Name]
	return note, ok
}
