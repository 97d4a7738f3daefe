package access

import (
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
)

// ListKnownKeys returns only those entries of the remaining-access list that say which secrets, and which
// keys of the cluster, a machine knows although it has lost its role or grant. It needs no reports from the
// nodes.
func ListKnownKeys(s *state.State) remaining.List {
	in := Input{State: s, Revocations: s.ListRevocations()}
	out := entries{}
	in.addExposedSecrets(out)
	in.addHeldKeys(out)
	return out.list(in.indexDismissed())
}

// ListNewlyKnownKeys returns the entries of ListKnownKeys that the change from before to after adds.
func ListNewlyKnownKeys(before, after *state.State) remaining.List {
	isOld := map[string]bool{}
	for _, e := range ListKnownKeys(before) {
		isOld[e.ID] = true
	}
	return slices.DeleteFunc(ListKnownKeys(after), func(e remaining.Entry) bool { return isOld[e.ID] })
}

// ListKeysKnownTo returns the notices of ListKnownKeys that are about the named node, in any of its
// incarnations.
func ListKeysKnownTo(s *state.State, node cluster.Name) remaining.List {
	return slices.DeleteFunc(ListKnownKeys(s), func(e remaining.Entry) bool { return !slices.Contains(e.Nodes, node) })
}

// heldKey describes a key of state.KnownKey for the list of remaining access.
type heldKey struct {
	entryKey
	phrase string // names the key in a sentence
	remedy finding.Remedy
}

// describeHeldKey returns one description for each name under which k is in use. It leaves out the cluster's
// CA if the remote API has no clients: nodes accept a certificate only if a map or roster lists its digest,
// so only those clients rely on the CA.
func (in Input) describeHeldKey(k *state.KnownKey) (list []heldKey) {
	switch api := &in.State.RAPI; {
	case k.Kind == state.KeyRAPI:
		return []heldKey{{
			entryKey{holder: remaining.RAPIKey, reason: remaining.KnownRAPIKey, class: remaining.ServerKey},
			"the key of your own certificate for the remote API",
			finding.RunInCluster("gnt-cluster renew-crypto --rapi-certificate FILE").WithCondition("to install a certificate with another key"),
		}}
	case k.Kind == state.KeyClusterCA && len(api.Users)+len(api.Admins) > 0:
		return []heldKey{{
			entryKey{holder: remaining.ClusterCA, reason: remaining.KnownClusterCA, class: remaining.RootKey},
			"the key of the cluster's CA",
			finding.RunInCluster("gnt-cluster renew-crypto --new-cluster-certificate").WithCondition("to replace the CA, which clients of the remote API must then fetch"),
		}}
	}

	for _, name := range k.Secrets {
		list = append(list, heldKey{describeSecretEntry(name), "the secret " + name, adviseNewValue(name)})
	}
	return list
}

// addHeldKeys adds a notice to out for each machine and each key in use that the machine has held. It leaves
// out the secrets that a former candidate knows, which addExposedSecrets lists.
func (in Input) addHeldKeys(out entries) {
	for _, k := range in.State.ListKnownKeys() {
		for _, key := range in.describeHeldKey(&k) {
			for _, h := range k.Holders {
				if k.Kind != state.KeySecret || !h.AsCandidate {
					out.add(key.describeNotice(in.State, h.LostRole))
				}
			}
			if !k.Omitted.IsZero() {
				out.add(key.describeNotice(in.State, state.LostRole{Time: k.Omitted}))
			}
		}
	}
}

// describeNotice returns the record that a machine knows k. A zero lost.Node stands for machines that the
// state has no room to name.
func (k heldKey) describeNotice(s *state.State, lost state.LostRole) accessPath {
	f := accessPath{
		entryKey:   k.entryKey,
		severity:   remaining.Listed,
		isNotice:   true,
		credential: k.class,
		revocation: revocation{number: lost.Time.UnixMilli()},
		remedies:   []finding.Remedy{k.remedy, adviseDismissal("or if you trust that machine")},
		brief:      new(""),
	}
	f.qualifier = fmt.Sprintf(" %s %d", lost.Node, lost.Incarnation)

	var who string
	n := s.Node(lost.Node)
	removed, wasRemoved := s.WasRemoved(lost.Node)
	switch {
	case n != nil && n.Incarnation == lost.Incarnation:
		who, f.nodes = string(n.Name), []cluster.Name{n.Name}
	case n != nil:
		who, f.nodes = "an earlier installation of "+string(n.Name), []cluster.Name{n.Name}
		f.brief = nil
	case wasRemoved:
		who, f.nodes = "the removed node "+string(removed.Name), []cluster.Name{removed.Name}
	default:
		who = "a machine whose name is not recorded"
		f.brief = nil
	}

	f.detail = who + " knows " + k.phrase
	return f
}

// listHeldKeys returns a phrase for each key in use that any incarnation of the node has held, and does not
// receive any more. It ignores dismissals.
func (in Input) listHeldKeys(node cluster.NodeID) (phrases []string) {
	for _, k := range in.State.ListKnownKeys() {
		if !k.Omitted.IsZero() || slices.ContainsFunc(k.Holders, func(h state.KeyHolder) bool { return h.Node == node }) {
			for _, key := range in.describeHeldKey(&k) {
				phrases = append(phrases, key.phrase)
			}
		}
	}
	return phrases
}
