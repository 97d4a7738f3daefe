package jobs

import (
	"encoding/json"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
)

// makeReturnSelection handles a request that gives SSH keys to a person. Some of those keys may have
// had wider access in earlier maps, possibly under another person's name. The result selects the
// entries of remaining access for such keys. It is nil if there are no such keys.
func makeReturnSelection(s *state.State, raw json.RawMessage) *selection {
	op, err := ops.ClusterAdmin.Decode(raw)
	if err != nil {
		return nil
	}

	var given []cluster.SSHKey
	if op.SSH != nil {
		given = *op.SSH
	}

	var keys []string
	for _, k := range slices.Concat(given, op.AddSSH) {
		key := k.Fingerprint()
		isLimited := func(p state.NarrowedPerson) bool { return p.Name == op.Name && p.LimitsKey(key) }
		isScoped := func(k state.RevokedKey) bool { return k.Fingerprint == key }
		if slices.ContainsFunc(s.Revocations.Narrowed, isLimited) || slices.ContainsFunc(s.Revocations.Partial, isScoped) {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil
	}

	covers := func(e remaining.Entry) bool {
		return e.Holder.Kind == remaining.Person && slices.ContainsFunc(e.Keys, func(key string) bool { return slices.Contains(keys, key) })
	}
	return &selection{covers: covers, awaits: omitUses(covers), fresh: true}
}
