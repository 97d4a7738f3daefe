package teamfile

import (
	"net/netip"
	"slices"
	"strings"

	"rolekey/cluster"
)

// Prefixes and keywords that may appear in a person's "on" and "from" lists.
const (
	nodePrefix = "node:"
	tagPrefix  = "tag:"
	allNodes   = "all"
	noNodes    = "none"
	anywhere   = "anywhere"
)

// Node holds the properties of a cluster node that are needed to resolve the entries of a person's "on"
// and "from" lists.
type Node struct {
	Name      cluster.Name
	UUID      cluster.NodeID
	Tags      []string
	Addresses []netip.Addr
}

type nodeList []Node

// findNode returns the node to which an entry of the form "node:NAME" refers, or nil if there is none.
// As on the master, NAME may be the node's full name, its UUID, or the leading DNS labels of its name
// if they are unambiguous.
func (l nodeList) findNode(entry string) *Node {
	ref, ok := strings.CutPrefix(entry, nodePrefix)
	if !ok {
		return nil
	}

	name, _ := cluster.ParseName(ref) // an invalid name yields "", which matches no node
	var found []*Node
	for i, n := range l {
		if n.Name == name || strings.EqualFold(n.UUID.String(), ref) {
			return &l[i]
		}
		if strings.HasPrefix(string(n.Name), string(name)+".") {
			found = append(found, &l[i])
		}
	}

	if len(found) != 1 {
		return nil
	}
	return found[0]
}

// intersectScopes returns selectors for the nodes that both the cluster and the team file let
// administrator m log in to. The argument wanted holds the team file's node selectors.
func (l nodeList) intersectScopes(m Member, wanted []string) (on []string) {
	if len(wanted) == 0 || slices.Contains(wanted, allNodes) {
		return m.On
	}

	wanted = l.resolveSelectors(wanted)
	if len(m.On) == 0 {
		on = wanted
	}

	for _, entry := range m.On {
		n := l.findNode(entry)
		opensNothing := n == nil && !strings.HasPrefix(entry, tagPrefix)
		if opensNothing || slices.Contains(wanted, entry) || n.isSelectedBy(wanted) {
			on = append(on, entry)
		}
	}

	for _, name := range m.OpenNodes {
		entry := nodePrefix + string(name)
		if n := l.findNode(entry); n.isSelectedBy(wanted) && !n.isSelectedBy(on) {
			on = append(on, entry)
		}
	}

	if len(on) == 0 {
		return []string{noNodes}
	}
	return on
}

// resolveSelectors returns only the selectors that specify an existing node or a valid tag. In the
// result, node names are written in full.
func (l nodeList) resolveSelectors(selectors []string) (valid []string) {
	for _, entry := range selectors {
		if n := l.findNode(entry); n != nil {
			valid = append(valid, nodePrefix+string(n.Name))
		} else if tag, ok := strings.CutPrefix(entry, tagPrefix); ok && cluster.CheckTag(tag) == nil {
			valid = append(valid, entry)
		}
	}
	return valid
}

// isSelectedBy reports whether any of the selectors matches the name or a tag of n. The selectors must
// contain full node names, as returned by resolveSelectors. It returns false if n is nil.
func (n *Node) isSelectedBy(selectors []string) bool {
	return n != nil && (slices.Contains(selectors, nodePrefix+string(n.Name)) ||
		slices.ContainsFunc(n.Tags, func(tag string) bool { return slices.Contains(selectors, tagPrefix+tag) }))
}

// intersectSources intersects two "from" lists, which limit the source addresses of a person's logins.
// The parameter present is the cluster's list, and wanted is the team file's. ok is false if the
// cluster's list allows some addresses but the intersection is empty.
func (l nodeList) intersectSources(present, wanted []string) (from []string, ok bool) {
	allowed := l.listNetworks(wanted...)
	if len(wanted) == 0 || slices.Contains(wanted, anywhere) || slices.ContainsFunc(allowed, func(p netip.Prefix) bool { return p.Bits() == 0 }) {
		return present, true
	}

	if len(present) == 0 {
		for _, entry := range wanted {
			if n := l.findNode(entry); n != nil {
				from = append(from, nodePrefix+string(n.Name))
			} else if p, ok := parseNetwork(entry); ok {
				from = append(from, p.String())
			}
		}
		return from, len(from) > 0
	}

	for _, entry := range present {
		networks := l.listNetworks(entry)
		common := intersectNetworks(networks, allowed)
		if slices.Equal(common, networks) {
			from = append(from, entry)
			continue
		}
		for _, p := range common {
			from = append(from, p.String())
		}
	}
	return from, len(l.listNetworks(from...)) > 0 || slices.Equal(from, present)
}

// listNetworks resolves entries of a "from" list to IP networks. A "node:NAME" entry yields that node's
// addresses, and invalid entries are skipped.
func (l nodeList) listNetworks(entries ...string) (networks []netip.Prefix) {
	for _, entry := range entries {
		if n := l.findNode(entry); n != nil {
			for _, a := range n.Addresses {
				networks = append(networks, netip.PrefixFrom(a, a.BitLen()))
			}
		} else if p, ok := parseNetwork(entry); ok {
			networks = append(networks, p)
		}
	}
	return networks
}

// parseNetwork parses a network in CIDR notation or a single IP address, and reports whether text is
// valid.
func parseNetwork(text string) (netip.Prefix, bool) {
	if a, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen()), true
	}
	p, err := netip.ParsePrefix(text)
	return p.Masked(), err == nil
}

// intersectNetworks returns the parts of the given networks that lie within the allowed networks. A
// network that lies entirely within one allowed network is returned unchanged.
func intersectNetworks(networks, allowed []netip.Prefix) (common []netip.Prefix) {
	for _, p := range networks {
		if slices.ContainsFunc(allowed, func(a netip.Prefix) bool { return a.Overlaps(p) && a.Bits() <= p.Bits() }) {
			common = append(common, p)
			continue
		}
		for _, a := range allowed {
			if a.Overlaps(p) {
				common = append(common, a)
			}
		}
	}
	return common
}
