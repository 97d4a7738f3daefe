package status

import (
	"cmp"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/ganeti"
	"rolekey/tools/internal/ganeti/rolesync"
)

// Ganeti's programs are named by their paths. "rolekey cluster verify" would take the bare names for
// Rolekey's own, and print them as such.
const (
	gntCluster = "/usr/sbin/gnt-cluster"
	gntNode    = "/usr/sbin/gnt-node"
)

// Survey is what is known of both clusters at one time.
type Survey struct {
	Config   ganeti.Config // of Ganeti's master
	View     rolesync.View
	Facts    map[cluster.Name]ganeti.Facts
	Failures map[cluster.Name]string // why a node of Ganeti has no facts
	// Changing is set if Ganeti's candidates have changed during every attempt to read all nodes.
	Changing bool
}

// comparison collects the findings of a survey.
type comparison struct {
	Survey
	findings []wire.GanetiFinding
}

// Compare returns the findings of a survey: errors first, and then in the order of wire.GanetiCodes.
func Compare(s Survey) []wire.GanetiFinding {
	c := &comparison{Survey: s, findings: []wire.GanetiFinding{}}
	if why := rolesync.CheckConfig(s.Config, s.View.Record); why != "" {
		return listUnchecked(fmt.Sprintf("the configuration on %s is ignored: %s", s.Config.Master, why))
	}
	for _, m := range s.View.Members {
		c.checkMember(m)
	}
	c.checkFlag()
	c.checkNodes()
	slices.SortStableFunc(c.findings, func(a, b wire.GanetiFinding) int { return cmp.Compare(rankFinding(a), rankFinding(b)) })
	return c.findings
}

func rankFinding(f wire.GanetiFinding) int {
	rank := slices.Index(wire.GanetiCodes, f.Code)
	if f.Warning {
		rank += len(wire.GanetiCodes)
	}
	return rank
}

// listUnchecked returns the findings if nothing could be compared.
func listUnchecked(why string) []wire.GanetiFinding {
	return []wire.GanetiFinding{{
		Code: wire.GanetiUnchecked, Text: "nothing was compared with Ganeti: " + why,
		Remedy: "find Ganeti's master with " + gntCluster + " getmaster, and run there: rolekey ganeti status",
	}}
}

func (c *comparison) addError(code wire.GanetiCode, node cluster.Name, text, remedy string) {
	c.findings = append(c.findings, wire.GanetiFinding{Code: code, Node: node, Text: text, Remedy: remedy})
}

func (c *comparison) addWarning(code wire.GanetiCode, node cluster.Name, text, remedy string) {
	c.findings = append(c.findings, wire.GanetiFinding{Code: code, Warning: true, Node: node, Text: text, Remedy: remedy})
}

// onMaster words a remedy that is a command on Ganeti's master.
func (c *comparison) onMaster(command string) string {
	return fmt.Sprintf("on Ganeti's master, %s: %s", c.Config.Master, command)
}

func (c *comparison) checkMember(m rolesync.Member) {
	sync := c.onMaster("rolekey ganeti sync")
	role := rolesync.FindRole(c.Config, c.View.FindRecord(m.Name))
	switch {
	case role == cluster.GanetiCandidate && !m.Candidate && m.Joined:
		c.checkUnpromoted(m)
	case role == cluster.GanetiRegular && m.Candidate:
		c.addError(wire.GanetiRoleDiffers, m.Name, "it is a master candidate in Rolekey, but not in Ganeti", sync)
	case role != cluster.GanetiCandidate && m.Candidate:
		c.addError(wire.GanetiRoleDiffers, m.Name, "it is a master candidate in Rolekey, but no node of Ganeti", sync)
	case role == "":
		c.addWarning(wire.GanetiRoleDiffers, m.Name, "it is a node of Rolekey, but not of Ganeti",
			c.onMaster(fmt.Sprintf("if it belongs in Ganeti: %s add %s; if it is not in use: rolekey node remove %s", gntNode, m.Name, m.Name)))
	}
	if role == cluster.GanetiRemoved {
		c.addError(wire.GanetiNodeRemoved, m.Name, "Ganeti has removed it, but it is still a node of Rolekey", "rolekey node remove "+string(m.Name))
	}
}

func (c *comparison) checkUnpromoted(m rolesync.Member) {
	const text = "it is a master candidate in Ganeti, but not in Rolekey, so it cannot serve as Ganeti's master"
	either := fmt.Sprintf("if you trust it: rolekey node promote %s; or in Ganeti: %s modify --master-candidate=no %s", m.Name, gntNode, m.Name)
	switch why := rolesync.ExplainBlock(c.View, m); {
	case why == "":
		c.addError(wire.GanetiRoleDiffers, m.Name, text, c.onMaster("rolekey ganeti sync"))
	case m.Name == c.Config.Master:
		c.addError(wire.GanetiRoleDiffers, m.Name, "it is Ganeti's master, but no master candidate in Rolekey: "+why,
			fmt.Sprintf("if you trust it: rolekey node promote %s; or on another candidate: %s master-failover", m.Name, gntCluster))
	case c.View.FindRecord(m.Name).Held:
		c.addWarning(wire.GanetiRoleDiffers, m.Name, text+": "+why, either)
	default:
		c.addError(wire.GanetiRoleDiffers, m.Name, text+": "+why, either)
	}
}

func (c *comparison) checkFlag() {
	if c.isFull() && c.Config.ModifySSHSetup {
		c.addError(wire.GanetiSetupDeficient, "", "Ganeti's modify_ssh_setup is on, so Ganeti will authorize its own keys again", c.adviseFinish())
	}
}

func (c *comparison) isFull() bool { return c.View.Record.Mode == cluster.GanetiFull }

// adviseFinish words the remedy for what an interrupted adoption or release leaves.
func (c *comparison) adviseFinish() string {
	return c.onMaster("rolekey ganeti adopt; or, to finish a release: rolekey ganeti release")
}
