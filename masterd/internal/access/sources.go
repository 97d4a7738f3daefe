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

// addOtherSources lists the revoked keys of people if an sshd accepts keys that no file lists.
// No report can close such an entry, so it is no exposure of a member. Root dismisses it for one
// person, or its sources for all.
func (a *assessment) addOtherSources(out entries) {
	bySources := map[string][]*state.Node{}
	for _, n := range a.State.Nodes {
		if cause := a.findSourceID(n); cause != "" {
			bySources[cause] = append(bySources[cause], n)
		}
	}

	for _, cause := range slices.Sorted(maps.Keys(bySources)) {
		names := map[string][]cluster.Name{} // caches selectNodesOfKey for records with the same nodes
		for _, k := range a.keys {
			reach := fmt.Sprint(k.Scoped, string(k.Bits))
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

// selectNodesOfKey returns the names of those of the nodes that had a key.
func (a *assessment) selectNodesOfKey(nodes []*state.Node, k *state.RevokedKey) (names []cluster.Name) {
	for _, n := range nodes {
		if a.hadKey(n.UUID, k) {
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

// findSourceID returns the cause for the other sources of keys that a node has reported last, or "".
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

// ListKeySources returns the nodes whose sshd may accept keys that no file lists, unless root has
// dismissed their sources.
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
