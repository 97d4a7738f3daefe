package access

import (
	"cmp"
	"fmt"
	"slices"

	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// checkLimits lists the people whose keys the node may accept without a limit that a map has added.
func (m *member) checkLimits() {
	for i, k := range m.limits {
		if m.hasEnforced(k) || !m.hadKey(m.node.UUID, k) {
			continue
		}
		m.addUnconfirmed(k)
		f := &m.findings[len(m.findings)-1]
		f.keys, f.detail = nil, describeLimit(&m.Revocations.Narrowed[i])+"; "+f.detail
	}
}

func describeLimit(p *state.NarrowedPerson) string {
	if len(p.Options) > 0 {
		return "without the touch or verification that the key's options demand, or from places that --from does not allow any more"
	}
	return "from places that --from does not allow any more"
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
