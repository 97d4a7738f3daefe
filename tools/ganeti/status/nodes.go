package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
)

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
	if c.View.FindMember(n.Name).Joined {
		return
	}

	remedies := []finding.Remedy{
		finding.RunInCluster("rolekey node add " + safetext.QuoteWord(string(n.Name))),
		finding.RunOnNode(n.Name, "rolekey noded join -").WithCondition("then, with the token that this prints"),
	}
	if c.View.Record.Mode == cluster.GanetiPeopleOnly {
		remedies = []finding.Remedy{c.runOnMaster("rolekey ganeti adopt --people-only")}
	}
	c.addError(wire.GanetiRoleDiffers, finding.AboutNode(n.Name, ""), "it is a node of Ganeti, but not of Rolekey", remedies...)
}

func (c *comparison) addUnknown(n ganeti.Node) {
	node := finding.AboutNode(n.Name, c.Failures[n.Name])
	if n.Offline {
		c.addWarning(wire.GanetiUnchecked, node, "it was not checked; Ganeti has it offline", runHere("when the node is back", statusCommand))
		return
	}
	c.addError(wire.GanetiUnchecked, node, "it was not checked", runHere("when the node runs, and Ganeti's ssh reaches it", statusCommand))
}

func (c *comparison) checkKeys(n ganeti.Node, facts ganeti.Facts, keys ganeti.KeySet) {
	lines, _ := keys.SplitLines(facts.Authorized)
	if !c.isFull() {
		return
	}

	if len(lines) > 0 {
		remedies := c.adviseFinish()
		if ganeti.FindRecord(c.Config, c.Facts).KeysBy == ganeti.ManagedBySite {
			remedies = slices.Insert(remedies, 0, finding.GiveAdvice("if a program such as Puppet puts these lines back, first drop them from its data"))
		}
		c.addError(wire.GanetiKeyAuthorized, finding.AboutNode(n.Name, ganeti.JoinFirst(ganeti.ListFingerprints(lines))),
			"root's authorized_keys has keys of Ganeti, which no demotion revokes", remedies...)
	}

	if facts.KeyFiles != nil && c.View.FindMember(n.Name).Joined && len(keys.ListEmergencyKeys(facts)) == 0 {
		advice := fmt.Sprintf("authorize a person's key there, without options, for example in %.200s", facts.NameSiteFile())
		obstacle := facts.FindObstacle()
		if obstacle != nil {
			advice = obstacle.Advise() + "; if the node lacks the key, " + advice
		}
		c.addWarning(wire.GanetiSetupDeficient, finding.AboutNode(n.Name, obstacle.Describe()),
			"it has no emergency key, so nobody could log in or release it after Rolekey's leases have ended", finding.GiveAdvice(advice))
	}
}

func (c *comparison) checkCerts(n ganeti.Node, certs map[string]string) {
	if len(certs) > 0 && maps.Equal(certs, c.Config.CandidateCerts) {
		return
	}

	node := finding.AboutNode(n.Name, "")
	text := c.describeCerts(certs)
	stop := finding.GiveAdvice("stop Ganeti's daemons there")
	readd := c.runOnMaster(gntNode + " add --readd " + safetext.QuoteWord(string(n.Name))).WithCondition("to bring it back instead")

	switch {
	case len(c.Config.CandidateCerts) == 0 && len(certs) == 0:
		c.addError(wire.GanetiCertsStale, node, text, c.runOnMaster(gntCluster+" renew-crypto --new-node-certificates"))
	case n.Offline && len(certs) > 0:
		c.addWarning(wire.GanetiCertsStale, node, text+"; Ganeti has the node offline, and does not update it", stop, readd)
	case n.Offline:
		c.addError(wire.GanetiCertsStale, node, text, stop, readd)
	case c.Changing && len(certs) > 0:
		c.addWarning(wire.GanetiUnchecked, node, "its list of Ganeti's candidate certificates was not compared, because Ganeti is changing its candidates",
			runHere("when Ganeti's jobs have ended", statusCommand))
	default:
		c.addError(wire.GanetiCertsStale, node, text, c.runOnMaster(gntCluster+" redist-conf"))
	}
}

// describeCerts returns the message for a node whose list of Ganeti's candidate certificates, certs, is
// empty or differs from the master's. The message explains what Ganeti's RPC on that node wrongly
// accepts or refuses.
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

// nameSurplus returns the comma-separated names of the nodes whose certificate is in list but not
// in other. Both map node UUIDs to certificate digests.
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
		c.addError(wire.GanetiUnchecked, finding.AboutNode(n.Name, ""),
			fmt.Sprintf("it takes %s for Ganeti's master, but the comparison is with %s", master, c.Config.Master),
			runHere("on the node that most nodes take for Ganeti's master", gntCluster+" redist-conf"))
	}
}

func (c *comparison) checkSetup(n ganeti.Node, facts ganeti.Facts) {
	switch {
	case !c.LacksSetup(n.Name):
	case facts.Installed != c.View.Record.Mode:
		c.addError(wire.GanetiSetupDeficient, finding.AboutNode(n.Name, ""),
			fmt.Sprintf("it is not set up for the mode %s", c.View.Record.Mode), c.runOnMaster(syncCommand))
	default:
		c.addError(wire.GanetiSetupDeficient, finding.AboutNode(n.Name, ""), strings.Join(facts.Defects, "; "), c.runOnMaster(syncCommand))
	}
	if c.isFull() && facts.OffersOwnKey {
		c.addWarning(wire.GanetiSetupDeficient, finding.AboutNode(n.Name, ""), "root's ssh still offers Ganeti's key", c.adviseFinish()...)
	}
}

// LacksSetup reports whether node has joined Rolekey and was found to lack part of the Ganeti
// integration: a hook, the sync timer or the pinning of host keys.
func (s Snapshot) LacksSetup(node cluster.Name) bool {
	facts, known := s.Facts[node]
	return known && s.View.FindMember(node).Joined && (facts.Installed != s.View.Record.Mode || len(facts.Defects) > 0)
}

// IsOutvoted reports whether most of the nodes that answered consider a node other than s.Config.Master
// to be Ganeti's master.
func (s Snapshot) IsOutvoted() bool {
	others := 0
	for _, facts := range s.Facts {
		if facts.Master != s.Config.Master {
			others++
		}
	}
	return 2*others > len(s.Facts) || s.Poll.IsOutvoted()
}
