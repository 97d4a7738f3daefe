package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/ganeti"
)

// maxNamedKeys is the number of fingerprints that a finding names.
const maxNamedKeys = 4

func (c *comparison) checkNodes() {
	keys := ganeti.CollectKeys(c.Config, c.Facts)
	for _, n := range c.Config.Nodes {
		c.checkMembership(n)
		facts, known := c.Facts[n.Name]
		if !known {
			c.addUnknown(n)
			continue
		}
		c.checkKeys(n, facts, keys)
		c.checkCerts(n, facts.CandidateCerts)
		c.checkMasterName(n, facts.Master)
		c.checkSetup(n, facts)
	}
}

func (c *comparison) checkMembership(n ganeti.Node) {
	if !c.View.FindMember(n.Name).Joined {
		c.addError(wire.GanetiRoleDiffers, n.Name, "it is a node of Ganeti, but not of Rolekey",
			fmt.Sprintf("rolekey node add %s prints a string; give it on that node to: rolekey noded join -", n.Name))
	}
}

func (c *comparison) addUnknown(n ganeti.Node) {
	if n.Offline {
		c.addWarning(wire.GanetiUnchecked, n.Name, "it was not checked; Ganeti has it offline: "+c.Failures[n.Name], "when the node is back: rolekey ganeti status")
		return
	}
	c.addError(wire.GanetiUnchecked, n.Name, "it was not checked: "+c.Failures[n.Name],
		"check that the node runs, and that Ganeti's ssh reaches it; then: rolekey ganeti status")
}

func (c *comparison) checkKeys(n ganeti.Node, facts ganeti.Facts, keys ganeti.KeySet) {
	lines, _ := keys.SplitLines(facts.Authorized)
	if !c.isFull() || len(lines) == 0 {
		return
	}
	named := ganeti.ListFingerprints(lines)
	if more := len(named) - maxNamedKeys; more > 0 {
		named = append(named[:maxNamedKeys], fmt.Sprintf("and %d more", more))
	}
	c.addError(wire.GanetiKeyAuthorized, n.Name,
		"root's authorized_keys has keys of Ganeti, which no demotion revokes: "+strings.Join(named, ", "), c.adviseFinish())
}

func (c *comparison) checkCerts(n ganeti.Node, certs map[string]string) {
	if len(certs) > 0 && maps.Equal(certs, c.Config.CandidateCerts) {
		return
	}
	text, redistribute := c.describeCerts(certs), c.onMaster(gntCluster+" redist-conf")
	switch {
	case len(c.Config.CandidateCerts) == 0 && len(certs) == 0:
		c.addError(wire.GanetiCertsStale, n.Name, text, c.onMaster(gntCluster+" renew-crypto --new-node-certificates"))
	case n.Offline && len(certs) > 0:
		c.addWarning(wire.GanetiCertsStale, n.Name, text+"; Ganeti has the node offline, and does not update it",
			"stop Ganeti's daemons there; or "+c.onMaster(fmt.Sprintf("%s add --readd %s", gntNode, n.Name)))
	case n.Offline:
		c.addError(wire.GanetiCertsStale, n.Name, text, "stop Ganeti's daemons there; or "+c.onMaster(fmt.Sprintf("%s add --readd %s", gntNode, n.Name)))
	case c.Changing && len(certs) > 0:
		c.addWarning(wire.GanetiUnchecked, n.Name, "its list of Ganeti's candidate certificates was not compared, because Ganeti is changing its candidates",
			"when Ganeti's jobs have ended: rolekey ganeti status")
	default:
		c.addError(wire.GanetiCertsStale, n.Name, text, redistribute)
	}
}

// describeCerts says what follows from a node's list of certificates, which is not the master's.
func (c *comparison) describeCerts(certs map[string]string) string {
	const list = "its list of Ganeti's candidate certificates"
	if len(certs) == 0 {
		return list + " is empty or missing, so Ganeti's RPC there accepts the certificate that all nodes share"
	}
	if extra := c.nameSurplus(certs, c.Config.CandidateCerts); extra != "" {
		return list + " is stale: Ganeti's RPC there accepts a withdrawn certificate of " + extra
	}
	return list + " is stale: Ganeti's RPC there refuses " + c.nameSurplus(c.Config.CandidateCerts, certs)
}

// nameSurplus names the nodes whose certificates are in one list and not in the other.
func (c *comparison) nameSurplus(list, other map[string]string) string {
	var names []string
	for uuid, digest := range list {
		if known, ok := other[uuid]; !ok || known != digest {
			names = append(names, c.nameNode(uuid))
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

func (c *comparison) nameNode(uuid string) string {
	if i := slices.IndexFunc(c.Config.Nodes, func(n ganeti.Node) bool { return n.UUID == uuid }); i >= 0 {
		return string(c.Config.Nodes[i].Name)
	}
	return fmt.Sprintf("%.40q", uuid)
}

func (c *comparison) checkMasterName(n ganeti.Node, master cluster.Name) {
	if master != c.Config.Master && !n.Offline {
		c.addError(wire.GanetiUnchecked, n.Name, fmt.Sprintf("it takes %s for Ganeti's master, but the comparison is with %s", master, c.Config.Master),
			"on the node that most nodes take for Ganeti's master: "+gntCluster+" redist-conf")
	}
}

func (c *comparison) checkSetup(n ganeti.Node, facts ganeti.Facts) {
	switch {
	case !c.LacksSetup(n.Name):
	case facts.Installed != c.View.Record.Mode:
		c.addError(wire.GanetiSetupDeficient, n.Name, fmt.Sprintf("it is not set up for the mode %s", c.View.Record.Mode), c.onMaster("rolekey ganeti sync"))
	default:
		c.addError(wire.GanetiSetupDeficient, n.Name, strings.Join(facts.Defects, "; "), c.onMaster("rolekey ganeti sync"))
	}
	if c.isFull() && facts.OffersOwnKey {
		c.addWarning(wire.GanetiSetupDeficient, n.Name, "root's ssh still offers Ganeti's key", c.adviseFinish())
	}
}

// LacksSetup reports whether a member is known to lack a hook, the timer or a pin.
func (s Survey) LacksSetup(node cluster.Name) bool {
	facts, known := s.Facts[node]
	return known && s.View.FindMember(node).Joined && (facts.Installed != s.View.Record.Mode || len(facts.Defects) > 0)
}

// IsOutvoted reports whether most nodes that have answered take another node for Ganeti's master.
func (s Survey) IsOutvoted() bool {
	others := 0
	for _, facts := range s.Facts {
		if facts.Master != s.Config.Master {
			others++
		}
	}
	return 2*others > len(s.Facts)
}
