package access

import (
	"cmp"
	"maps"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// The dismissal of a person's entry covers the sources of keys that the entry shows, on the machines that
// it shows. One stored ID for each pair of key and machine would overflow the state's list of dismissals in
// a large cluster. So a dismissal stores one ID for each key, and one ID for each place (a source on one
// machine) that no earlier dismissal has stored. The list is ordered by age, and a key's ID covers the
// places that precede it.

// sourcePlace is an additional source of keys on one node.
type sourcePlace struct {
	node *state.Node
	id   string // the ID that a dismissal stores for the place
}

// sourceDismissals maps each dismissed ID to its position in the state's list, starting at 1.
type sourceDismissals map[string]int

// covers reports whether the dismissal that has stored the given key's ID applies to the given place.
func (d sourceDismissals) covers(keyID, placeID string) bool {
	return d[placeID] > 0 && d[placeID] < d[keyID]
}

// getSourceDismissals builds the index of the dismissed IDs on first use.
func (a *assessment) getSourceDismissals() sourceDismissals {
	if a.sourceDismissals == nil {
		a.sourceDismissals = sourceDismissals{}
		for i, id := range a.Revocations.Dismissed {
			a.sourceDismissals[id] = i + 1
		}
	}
	return a.sourceDismissals
}

// identifyPlace returns the ID that a dismissal stores for the source of keys cause on one machine. machine
// is the result of state.Installation.OwnID, so a node that is added again is another place.
func identifyPlace(machine cluster.NodeID, cause string) string {
	return makeCauseID(partPlace, machine.String(), cause)
}

// identifySourceKey returns the ID that a dismissal stores for the revoked key k in the source of keys cause.
func (a *assessment) identifySourceKey(k *state.RevokedKey, cause string) string {
	return a.chooseID(k, cluster.NodeID{}, func(suffix string) string {
		return makeCauseID(partSourceKey, cause, k.Fingerprint, k.Version.String()+suffix)
	})
}

// addOtherSources handles nodes whose sshd has a source of keys that Rolekey cannot inspect, such as an
// AuthorizedKeysCommand. It lists people's revoked keys as remaining access, since the source may
// contain them. The administrator can dismiss either one person's entry, or the source for all people.
//
// These entries are kept out of member.accessPaths, because access in that field keeps a revocation
// incomplete. No report could ever show that the key is gone from such a source.
func (a *assessment) addOtherSources(out entries) {
	bySources := map[string][]sourcePlace{}
	for _, n := range a.State.Nodes {
		if cause := a.findSourceID(n); cause != "" {
			machine := state.Installation{Node: n.UUID, Incarnation: n.Incarnation}
			bySources[cause] = append(bySources[cause], sourcePlace{n, identifyPlace(machine.OwnID(), cause)})
		}
	}

	for _, cause := range slices.Sorted(maps.Keys(bySources)) {
		if a.dismissed[cause] {
			continue
		}

		places := bySources[cause]
		slices.SortFunc(places, func(x, y sourcePlace) int { return cmp.Compare(x.node.Name, y.node.Name) })
		for _, k := range a.keys {
			if isPersonalSSHKey(k) {
				a.addKeyInSource(out, k, cause, places)
			}
		}
	}
}

// addKeyInSource records that the source of keys cause, which the given places have, may contain the
// revoked key k. The places that a dismissal covers get a separate record.
func (a *assessment) addKeyInSource(out entries, k *state.RevokedKey, cause string, places []sourcePlace) {
	keyID := a.identifySourceKey(k, cause)
	isRemovedEverywhere := a.byFingerprint[k.Fingerprint] == k // such a key must not work outside its scope either

	var shown, covered []sourcePlace
	for _, p := range places {
		switch {
		case !isRemovedEverywhere && !a.hadKey(p.node.UUID, k):
		case a.getSourceDismissals().covers(keyID, p.id):
			covered = append(covered, p)
		default:
			shown = append(shown, p)
		}
	}

	if len(covered) > 0 {
		f := describeOtherSource(k, covered, cause)
		f.wasDismissed = true
		out.add(f)
	}

	if len(shown) > 0 {
		f := describeOtherSource(k, shown, cause)
		// A stored place must keep its position, or the earlier dismissals of other keys would not cover it.
		f.parts = slices.DeleteFunc(slices.Clone(f.subjects), func(id string) bool { return a.dismissed[id] })
		f.parts = append(f.parts, keyID)
		out.add(f)
	}
}

// wasSourceDismissed reports whether the administrator has dismissed the revoked key k in the source of
// keys cause on a removed machine, while that machine was a node.
func (a *assessment) wasSourceDismissed(machine *state.RemovedMachine, k *state.RevokedKey, cause string) bool {
	keyID := a.identifySourceKey(k, cause)
	return slices.ContainsFunc(state.ListOwnMachineIDs(a.State, machine.Node), func(id cluster.NodeID) bool {
		return a.getSourceDismissals().covers(keyID, identifyPlace(id, cause))
	})
}

func describeOtherSource(k *state.RevokedKey, places []sourcePlace, cause string) accessPath {
	f := describeKey(k, remaining.OtherSource, remaining.SSHKey)
	f.severity = remaining.Waiting
	f.cause = cause
	for _, p := range places {
		f.nodes = append(f.nodes, p.node.Name)
		f.subjects = append(f.subjects, p.id)
	}

	f.brief = new("sshd has an AuthorizedKeysCommand, TrustedUserCAKeys, a cert-authority line " +
		"or an unknown configuration, whose keys Rolekey cannot see")
	f.detail = "on " + safetext.JoinItems(f.nodes, maxNames, ", ") + ", " + *f.brief

	f.remedies = []finding.Remedy{
		finding.RunInCluster("gnt-cluster admin found").WithCondition("to list the sources"),
		adviseDismissal("when none of them has a revoked key"),
		adviseDismissalOf(cause, "or once for all removals, if they have no keys of people"),
	}
	return f
}

// findSourceID returns the ID for dismissing the additional sources of keys that node n last reported
// for its sshd, or "" if there are none.
func (a *assessment) findSourceID(n *state.Node) string {
	m := a.describeMember(n)
	cause := m.heard.findSourceID(a.dismissed)
	for _, s := range m.listUnanswered() {
		if s.Reason == remaining.OtherSource {
			cause = cmp.Or(cause, s.Cause)
		}
	}
	return cause
}

// ListKeySources returns the nodes whose sshd has a source of keys that Rolekey cannot inspect, such as
// an AuthorizedKeysCommand. It omits nodes whose sources the administrator has dismissed.
func ListKeySources(in Input) (nodes []cluster.Name) {
	dismissed := in.indexDismissed()
	for id, n := range in.State.Nodes {
		r := in.Nodes[id].Report
		hasSources := r != nil && len(r.RootKeys.Sources) > 0
		needsReview := hasSources && !dismissed[identifySources(&r.RootKeys, dismissed)]
		if needsReview {
			nodes = append(nodes, n.Name)
		}
	}
	return nodes
}
