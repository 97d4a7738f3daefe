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

// assessEmergencyKey determines which nodes lack an emergency SSH key. It returns nil if Rolekey does
// not manage SSH.
//
// A node may mistake a revoked key for an emergency key: the key may have been revoked before the node
// joined, or after the node's last report. So the reported keys are checked against the state.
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
		case keys == nil && hasRevokedPeople:
			// An older release sends no fingerprints, and may have counted a revoked person's key as an
			// emergency key.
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

// indexKeyOwners maps the fingerprint of each SSH key to the administrator who owns it, or to nil if
// the key is revoked. hasRevokedPeople reports whether any revoked key belonged to a person.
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

// listEmergencyNotices returns notices about the nodes that lack an emergency key. The nodes are
// grouped by login account and by cause: no key at all, or only an administrator's everyday key.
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
