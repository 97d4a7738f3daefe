package access

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// addOtherSources handles nodes whose sshd has a source of keys that Rolekey cannot inspect, such as an
// AuthorizedKeysCommand. It lists people's revoked keys as remaining access, since the source may
// contain them. The administrator can dismiss either one person's entry, or the source for all people.
//
// These entries are kept out of member.exposures, because access in that field keeps a revocation
// incomplete. No report could ever show that the key is gone from such a source.
func (a *assessment) addOtherSources(out entries) {
	bySources := map[string][]*state.Node{}
	for _, n := range a.State.Nodes {
		if cause := a.findSourceID(n); cause != "" {
			bySources[cause] = append(bySources[cause], n)
		}
	}

	for _, cause := range slices.Sorted(maps.Keys(bySources)) {
		names := map[string][]cluster.Name{} // results of selectNodesOfKey, cached by the set of nodes that must refuse the key
		for _, k := range a.keys {
			reach := fmt.Sprint(k.Scoped, string(k.Bits), a.byFingerprint[k.Fingerprint] == k)
			if _, ok := names[reach]; !ok {
				names[reach] = a.selectNodesOfKey(bySources[cause], k)
			}
			mayBeInSource := len(names[reach]) > 0 && isPersonalSSHKey(k)
			if mayBeInSource {
				out.add(describeOtherSource(k, names[reach], cause))
			}
		}
	}
}

// selectNodesOfKey returns the sorted names of those nodes that must refuse the revoked key k. A key that
// was removed altogether must not work anywhere, even outside its owner's scope.
func (a *assessment) selectNodesOfKey(nodes []*state.Node, k *state.RevokedKey) (names []cluster.Name) {
	for _, n := range nodes {
		if a.hadKey(n.UUID, k) || a.byFingerprint[k.Fingerprint] == k {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}

func describeOtherSource(k *state.RevokedKey, nodes []cluster.Name, cause string) exposure {
	f := describeKey(k, remaining.OtherSource, remaining.SSHKey)
	f.severity = remaining.Waiting
	f.nodes = nodes
	f.cause = cause

	f.brief = new("sshd has an AuthorizedKeysCommand, TrustedUserCAKeys, a cert-authority line " +
		"or an unknown configuration, whose keys Rolekey cannot see")
	f.detail = "on " + safetext.JoinItems(nodes, maxNames, ", ") + ", " + *f.brief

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
	cause := m.heard.findSourceID()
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
		needsReview := hasSources && !dismissed[identifySources(&r.RootKeys)]
		if needsReview {
			nodes = append(nodes, n.Name)
		}
	}
	return nodes
}
