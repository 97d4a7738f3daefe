package teamfile

import (
	"net/netip"
	"slices"
	"strings"

	"rolekey/cluster"
)

// The words in the lists on and from.
const (
	nodePrefix = "node:"
	tagPrefix  = "tag:"
	allNodes   = "all"
	noNodes    = "none"
	anywhere   = "anywhere"
)

// Node is what the lists on and from depend on.
type Node struct {
	Name      cluster.Name
	UUID      cluster.NodeID
	Tags      []string
	Addresses []netip.Addr
}

type nodeList []Node

// findNode returns the node that node:NAME means, or nil. As on the master, NAME may be the UUID, or the
// first labels of only one name.
func (l nodeList) findNode(entry string) *Node {
	ref, ok := strings.CutPrefix(entry, nodePrefix)
	if !ok {
		return nil
	}
	name, _ := cluster.ParseName(ref) // no node has the empty name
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

// intersectScopes returns selectors that open only the nodes which a member's scope opens and the wanted one selects.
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

// resolveSelectors returns the valid selectors, with the full names of nodes.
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

// isSelectedBy takes resolved selectors. n may be nil.
func (n *Node) isSelectedBy(selectors []string) bool {
	return n != nil && (slices.Contains(selectors, nodePrefix+string(n.Name)) ||
		slices.ContainsFunc(n.Tags, func(tag string) bool { return slices.Contains(selectors, tagPrefix+tag) }))
}

// intersectPlaces returns the places that both lists allow, and false if the present list allows some
// and none of them is left.
func (l nodeList) intersectPlaces(present, wanted []string) (from []string, ok bool) {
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

// listNetworks returns the addresses that entries of the list from stand for.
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

// parseNetwork reads a network or an address.
func parseNetwork(text string) (netip.Prefix, bool) {
	if a, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen()), true
	}
	p, err := netip.ParsePrefix(text)
	return p.Masked(), err == nil
}

// intersectNetworks returns the parts of the networks that are allowed. One that is allowed as a whole stays as it is.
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
