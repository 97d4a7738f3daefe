package access

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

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
			f := &m.findings[len(m.findings)-1]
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
// No report can close such an entry, so it is no finding of a member, and root dismisses it once
// for all nodes.
func (a *assessment) addOtherSources(out entries) {
	nodes := a.listNodesWithOtherKeys()
	if len(nodes) == 0 {
		return
	}
	details := map[string]string{} // by the nodes of a record
	for _, k := range a.keys {
		reach := fmt.Sprint(k.Scoped, string(k.Bits))
		if _, ok := details[reach]; !ok {
			details[reach] = a.describeOtherSources(nodes, k)
		}
		if detail := details[reach]; detail != "" && k.Holder.Kind == remaining.Person && k.Credential == remaining.SSHKey {
			f := describeKey(k, remaining.OtherSource, remaining.SSHKey)
			f.severity, f.detail = remaining.Waiting, detail
			f.remedy = "revoke the key in the sources that gnt-cluster admin found names; then: " + dismissCommand + " ID"
			out.add(f)
		}
	}
}

// describeOtherSources names those of the nodes that had a key; "" if there are none.
func (a *assessment) describeOtherSources(nodes []*state.Node, k *state.RevokedKey) string {
	var names []string
	for _, n := range nodes {
		if a.hadKey(n.UUID, k) {
			names = append(names, string(n.Name))
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("on %s, sshd also accepts the keys of an AuthorizedKeysCommand or the certificates of TrustedUserCAKeys, which Rolekey cannot see",
		joinSome(names, maxNames, ", "))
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
