package health

import (
	"maps"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/readiness"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// assessEmergencyKey compares the nodes' keys with the state, because a node does not know the keys
// that were revoked before it joined, and its answer may be older than a revocation.
func assessEmergencyKey(s *state.State, nodes map[cluster.NodeID]readiness.Node, now time.Time) *readiness.EmergencyKey {
	if !s.Params.SSHSetup {
		return nil
	}
	owners, hasRevokedPeople := indexKeyOwners(s, now)
	isEmergencyKey := func(fingerprint string) bool {
		_, isKnown := owners[fingerprint]
		return !isKnown
	}

	k := &readiness.EmergencyKey{MissingOn: []cluster.Name{}, UnknownOn: []cluster.Name{}}
	for _, n := range s.SortedNodes() {
		isPersonal := func(fingerprint string) bool {
			owner := owners[fingerprint]
			return owner != nil && s.HasLogin(owner, now) && s.IsInScope(owner, n)
		}
		has, keys := nodes[n.UUID].HasEmergencyKey, nodes[n.UUID].EmergencyKeys
		switch {
		case has == nil || n.Flags.Offline:
			k.UnknownOn = append(k.UnknownOn, n.Name)
		case !*has:
			k.MissingOn = append(k.MissingOn, n.Name)
		case keys == nil && hasRevokedPeople: // an older release counts their keys, too
			k.UnknownOn = append(k.UnknownOn, n.Name)
		case keys == nil || slices.ContainsFunc(*keys, isEmergencyKey):
		case slices.ContainsFunc(*keys, isPersonal):
			k.PersonalOn = append(k.PersonalOn, n.Name)
		case len(*keys) >= readiness.MaxEmergencyKeys:
			k.UnknownOn = append(k.UnknownOn, n.Name)
		default:
			k.MissingOn = append(k.MissingOn, n.Name)
		}
	}
	return k
}

// indexKeyOwners returns the administrator of each SSH key by its fingerprint, and nil for a revoked key.
func indexKeyOwners(s *state.State, now time.Time) (owners map[string]*state.Admin, hasRevokedPeople bool) {
	owners = map[string]*state.Admin{}
	for _, k := range s.ListRevocations().Keys {
		if k.Credential == remaining.SSHKey && k.IsRevoked(now) {
			owners[k.Fingerprint] = nil
			hasRevokedPeople = hasRevokedPeople || k.Holder.Kind == remaining.Person
		}
	}
	for _, a := range s.Admins {
		for _, k := range a.SSH {
			owners[k.Fingerprint()] = &a
		}
	}
	return owners, hasRevokedPeople
}

// listEmergencyNotices returns one notice for each cause, and each account that lacks the key on some nodes.
func listEmergencyNotices(s *state.State, nodes map[cluster.NodeID]readiness.Node, k *readiness.EmergencyKey) (list finding.List) {
	accounts := make(map[cluster.Name]string, len(nodes))
	for id, n := range nodes {
		accounts[s.NameOf(id)] = n.GetAccountOrRoot()
	}

	addNotices := func(code finding.Code, names []cluster.Name, text string) {
		missing := map[string][]cluster.Name{}
		for _, name := range names {
			missing[accounts[name]] = append(missing[accounts[name]], name)
		}
		for _, account := range slices.Sorted(maps.Keys(missing)) {
			list = append(list, makeNotice(code, finding.About(finding.KindNode, missing[account]...), account+text,
				finding.RunOnWorkstation("ssh-copy-id -f -i ~/.ssh/emergency.pub "+account+"@NODE")))
		}
	}
	addNotices("no-emergency-key", k.MissingOn, " has no emergency key")
	addNotices("personal-emergency-key", k.PersonalOn, " has no emergency key, only the everyday key of an administrator")
	return list
}
