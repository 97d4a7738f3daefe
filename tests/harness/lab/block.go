package lab

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// Block drops all TCP and UDP packets with the given destination port between the named nodes and all
// other nodes, in both directions, like a misconfigured firewall. Heal removes the block. Block
// requires IsolationLoopback with namespaces, and otherwise returns ErrNoNamespaces.
func (c *Cluster) Block(ctx context.Context, port uint16, nodes ...string) error {
	return c.do(ctx, request{Op: opBlock, Nodes: nodes, Port: port})
}

// block adds routing rules that drop packets to port between the named nodes and all other nodes. It
// records the rules in h.blocked so that unblock can remove them.
func (h *holder) block(names []string, port uint16) error {
	cut, ok := h.cut.(*ruleCutter)
	if !ok {
		return kindf(kindNoNamespaces, "blocked ports need a network namespace that all nodes share: %s", h.spec.Reason)
	}

	h.cutMu.Lock()
	defer h.cutMu.Unlock()

	var lines []string
	for _, name := range names {
		n, err := h.find(name)
		if err != nil {
			return err
		}

		for _, other := range h.nodes {
			if other == n || slices.Contains(names, other.Name) || slices.Contains(names, other.Short()) {
				continue
			}
			for _, way := range [][2]string{{n.Address, other.Address}, {other.Address, n.Address}} {
				for _, proto := range []string{"6", "17"} { // TCP and UDP, by number because ip needs /etc/protocols for the names
					lines = append(lines, fmt.Sprintf("pref %d from %s to %s ipproto %s dport %d %s", prefCut, way[0], way[1], proto, port, cut.action))
				}
			}
		}
	}

	if err := ipRules(h.spawn, cut.ip, "add", lines); err != nil {
		return err
	}
	h.blocked = append(h.blocked, lines...)
	return nil
}

// unblock removes all routing rules that block has added. The caller must hold cutMu.
func (h *holder) unblock() error {
	if len(h.blocked) == 0 {
		return nil
	}
	cut, ok := h.cut.(*ruleCutter)
	if !ok {
		return nil
	}
	err := ipRules(h.spawn, cut.ip, "del", h.blocked)
	if err == nil {
		h.blocked = nil
	}
	return err
}

func ipRules(s *spawner, ip, verb string, lines []string) error {
	var b strings.Builder
	for _, l := range lines {
		fmt.Fprintf(&b, "rule %s %s\n", verb, l)
	}
	return ipBatch(s, ip, nil, b.String())
}
