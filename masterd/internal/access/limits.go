package access

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// limit is a listed key that earlier maps allowed more. It is revoked for those other logins.
type limit struct {
	key         *state.RevokedKey
	record      *state.NarrowedPerson
	from        []netip.Prefix // the present places
	losesPlaces bool           // other limits end no connection when they are set
}

// addLimits adds one limit for each key of the records of narrowed people.
func (a *assessment) addLimits() {
	if len(a.Revocations.Narrowed) == 0 {
		return
	}
	records := map[string]*state.NarrowedPerson{}
	for i, p := range a.Revocations.Narrowed {
		records[p.Name], a.versions = &a.Revocations.Narrowed[i], append(a.versions, p.Version)
	}
	for _, p := range a.State.HeadMap().ListAllPeople() {
		record := records[p.Name]
		if record == nil {
			continue
		}
		for _, k := range p.SSH {
			key := record.DescribeAsKey()
			if key.Fingerprint = k.Fingerprint(); record.LimitsKey(key.Fingerprint) {
				a.limits = append(a.limits, &limit{key, record, p.From, record.LosesPlaces(p.From)})
			}
		}
	}
}

// excludes reports whether the key may have logged in from an address, and must not any more.
func (l *limit) excludes(from netip.Addr) bool {
	from = from.Unmap().WithZone("")
	allows := func(places []netip.Prefix) bool {
		return len(places) == 0 || slices.ContainsFunc(places, func(p netip.Prefix) bool { return p.Contains(from) })
	}
	return allows(l.record.Was) && !allows(l.from)
}

// checkLimits lists the keys that the node may accept without a limit that a map has added. It
// notes the limits for which the node's connections matter.
func (m *member) checkLimits() {
	for _, l := range m.limits {
		if m.cleared.Covers(l.key) || !m.hadKey(m.node.UUID, l.key) {
			continue
		}
		if l.losesPlaces {
			m.narrowed = append(m.narrowed, l)
		}
		switch {
		case !m.hasEnforced(l.key):
			m.addUnconfirmed(l.key)
			f := &m.exposures[len(m.exposures)-1]
			f.detail = l.describeExcess() + "; " + f.detail
		case l.losesPlaces && !m.reported.Covers(l.key):
			m.addUnknown(l.key, "the node enforces the narrower --from, but has not reported its connections: "+m.explainMissingReport())
		}
	}
}

// listNarrowedKeys returns the keys that have lost places, and whose limit the node has not completed.
func (m *member) listNarrowedKeys() (keys []*state.RevokedKey) {
	for _, l := range m.narrowed {
		keys = append(keys, l.key)
	}
	return keys
}

// listExcludedKeys returns those of them that have lost the place of a connection.
func (m *member) listExcludedKeys(c rpc.SSHConnection) (keys []*state.RevokedKey) {
	for _, l := range m.narrowed {
		if l.excludes(c.From.Addr()) {
			keys = append(keys, l.key)
		}
	}
	return keys
}

// describeExcess says which logins a node may still allow.
func (l *limit) describeExcess() string {
	var logins []string
	if len(l.record.Options) > 0 {
		logins = append(logins, "without the touch or verification that the key's options demand")
	}
	if l.losesPlaces {
		logins = append(logins, "from places that --from does not allow any more")
	}
	return cmp.Or(strings.Join(logins, ", or "), "beyond the person's --until")
}

// addOtherSources lists the revoked keys of people if an sshd accepts keys that no file lists.
// No report can close such an entry, so it is no exposure of a member, and root dismisses it once
// for all nodes.
func (a *assessment) addOtherSources(out entries) {
	nodes := a.listNodesWithOtherKeys()
	if len(nodes) == 0 {
		return
	}
	names := map[string][]cluster.Name{} // by the nodes of a record
	for _, k := range a.keys {
		reach := fmt.Sprint(k.Scoped, string(k.Bits))
		if _, ok := names[reach]; !ok {
			names[reach] = a.selectNodesOfKey(nodes, k)
		}
		if len(names[reach]) > 0 && k.Holder.Kind == remaining.Person && k.Credential == remaining.SSHKey {
			out.add(describeOtherSource(k, names[reach]))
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
	return names
}

func describeOtherSource(k *state.RevokedKey, nodes []cluster.Name) exposure {
	f := describeKey(k, remaining.OtherSource, remaining.SSHKey)
	f.severity, f.nodes = remaining.Waiting, nodes
	f.brief = new("sshd has an AuthorizedKeysCommand or TrustedUserCAKeys, whose keys Rolekey cannot see")
	f.detail = "on " + joinSome(nodes, maxNames, ", ") + ", " + *f.brief
	f.remedies = []finding.Remedy{
		finding.RunInCluster("gnt-cluster admin found").WithCondition("to list the sources"),
		adviseDismissal("when none of them has a revoked key"),
	}
	return f
}

func (a *assessment) listNodesWithOtherKeys() (nodes []*state.Node) {
	for id, n := range a.State.Nodes {
		if r := a.Nodes[id].Report; r != nil && r.RootKeys.OtherKeys {
			nodes = append(nodes, n)
		}
	}
	slices.SortFunc(nodes, func(x, y *state.Node) int { return cmp.Compare(x.Name, y.Name) })
	return nodes
}
