package ops

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// IndexRevokedKeys returns the SSH keys that are revoked on all nodes, by fingerprint. A key whose
// access has expired is included, with its expiry as the time of revocation.
func IndexRevokedKeys(r *state.Revocations, now time.Time) map[string]wire.Revocation {
	index := map[string]wire.Revocation{}
	for _, k := range r.Keys {
		if k.Credential != remaining.SSHKey || !k.IsRevoked(now) {
			continue
		}
		at := k.Time
		if !k.ScheduledExpiry.IsZero() {
			at = k.ScheduledExpiry
		}
		index[k.Fingerprint] = wire.Revocation{Holder: k.Holder, Time: at}
	}
	return index
}

// ListRemovedPeople returns the removed administrators, sorted by name. It finds them through their
// revoked keys and through the jobs that removed them. A person who had only a certificate has no
// revoked key, and so drops off the list when the job is removed from the state.
func ListRemovedPeople(s *state.State, r *state.Revocations) []wire.Revocation {
	last := map[string]time.Time{}
	note := func(h remaining.Holder, at time.Time) {
		if h.Kind == remaining.Person && at.After(last[h.Name]) {
			last[h.Name] = at
		}
	}

	for _, k := range r.Keys {
		note(k.Holder, k.Time)
	}
	for _, k := range r.Recipients {
		note(k.Holder, k.Time)
	}

	for _, j := range s.SortedJobs() {
		for i, raw := range j.Ops {
			var op roles.AdminRequest
			if opcode.ID(raw) == opcode.ClusterAdmin && j.OpStatus[i] == state.JobSuccess && json.Unmarshal(raw, &op) == nil && op.Remove {
				note(remaining.Holder{Kind: remaining.Person, Name: op.Name}, j.End)
			}
		}
	}

	for _, name := range s.AdminNames() {
		delete(last, name)
	}

	list := []wire.Revocation{}
	for _, name := range slices.Sorted(maps.Keys(last)) {
		list = append(list, wire.Revocation{Holder: remaining.Holder{Kind: remaining.Person, Name: name}, Time: last[name]})
	}
	return list
}
