package status

import (
	"cmp"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/rolesync"
)

// Suggested commands refer to Ganeti's programs by their full paths. Rolekey has commands of the same
// names, so "rolekey cluster verify" would print a bare "gnt-node" as "rolekey node".
const (
	gntCluster = "/usr/sbin/gnt-cluster"
	gntNode    = "/usr/sbin/gnt-node"
)

const (
	statusCommand = "rolekey ganeti status"
	syncCommand   = "rolekey ganeti sync"
)

// Snapshot holds what was read from the Ganeti and Rolekey clusters. It is the input of Compare.
type Snapshot struct {
	Config      ganeti.Config // the configuration read from Ganeti's master
	View        rolesync.View
	Facts       map[cluster.Name]ganeti.Facts
	Failures    map[cluster.Name]string // the error for each node that could not be inspected
	MachineKeys MachineKeys             // set only if Rolekey manages the SSH keys (full adoption)
	// Poll holds the nodes' answers as to who Ganeti's master is. It is set instead of Facts if Config
	// is older than the configuration that Rolekey last copied.
	Poll rolesync.Poll
	// Changing is set if Ganeti's candidates have changed during every attempt to read all nodes.
	Changing bool
	// AwaitsSync is set if the periodic sync is active but may not yet have tried to copy Ganeti's
	// latest promotions.
	AwaitsSync bool
}

// comparison accumulates the findings while Compare examines a Snapshot.
type comparison struct {
	Snapshot
	findings finding.List
}

// Compare returns the problems and the differences between Ganeti and Rolekey that s shows. Errors come
// first; otherwise the findings are in the order of wire.GanetiCodes.
func Compare(s Snapshot) finding.List {
	c := &comparison{Snapshot: s}
	if s.IsOlder() {
		c.addOlder()
		return c.findings
	}
	if why := rolesync.CheckConfig(s.Config, s.View.Record); why != "" {
		return listUnchecked(fmt.Sprintf("the configuration on %s is ignored: %s", s.Config.Master, why))
	}

	if s.View.Record.Older {
		c.addWarning(wire.GanetiOlder, nil, rolesync.OnlyDemotionsText, c.adviseAcceptance())
	}
	for _, m := range s.View.Members {
		c.checkMember(m)
	}
	c.checkFlag()
	c.checkVoters()
	c.checkNodes()
	c.findings = append(c.findings, s.MachineKeys.ListFindings(s.Config.Master)...)

	slices.SortStableFunc(c.findings, func(a, b finding.Finding) int { return cmp.Compare(rankFinding(a), rankFinding(b)) })
	return c.findings
}

func rankFinding(f finding.Finding) int {
	rank := slices.Index(wire.GanetiCodes, wire.GanetiCode(f.Code))
	if f.Severity != finding.Error {
		rank += len(wire.GanetiCodes)
	}
	return rank
}

// listUnchecked returns a single error finding, which says that the comparison with Ganeti was
// impossible for the given reason.
func listUnchecked(why string) finding.List {
	return finding.List{{
		Code: finding.Code(wire.GanetiUnchecked), Severity: finding.Error, Text: "nothing was compared with Ganeti: " + why,
		Remedies: []finding.Remedy{
			runHere("to find Ganeti's master", gntCluster+" getmaster"),
			runHere("then, on that node", statusCommand),
			runHere("if that machine is gone, on another candidate", textform.GanetiFailoverCommand),
		},
	}}
}

func (c *comparison) addError(code wire.GanetiCode, about []finding.Subject, text string, remedies ...finding.Remedy) {
	c.findings = append(c.findings, finding.Finding{Code: finding.Code(code), Severity: finding.Error, Subjects: about, Text: text, Remedies: remedies})
}

func (c *comparison) addWarning(code wire.GanetiCode, about []finding.Subject, text string, remedies ...finding.Remedy) {
	c.findings = append(c.findings, finding.Finding{Code: finding.Code(code), Severity: finding.Warning, Subjects: about, Text: text, Remedies: remedies})
}

// addNotice adds an informational finding for a difference between Ganeti's and Rolekey's roles that is
// intended or will resolve itself.
func (c *comparison) addNotice(about []finding.Subject, text string, remedies ...finding.Remedy) {
	c.addWarning(wire.GanetiRoleDiffers, about, text, remedies...)
	c.findings[len(c.findings)-1].Severity = finding.OK
}

// adviseDemotion returns the remedies for a node that is demoted in Ganeti but not yet in Rolekey. The
// cause may be that a voter is down. The advice does not identify that voter, because only Rolekey's
// master knows which voters answer.
func (c *comparison) adviseDemotion() []finding.Remedy {
	return []finding.Remedy{
		finding.GiveAdvice("if another candidate is down or locked, the demotion waits for it: bring it back, or set it offline with " +
			textform.FormatGanetiOfflineCommand("NODE")),
		c.runOnMaster(syncCommand).WithCondition("otherwise"),
	}
}

// runHere returns a remedy that tells the user to run command, without specifying a node.
func runHere(condition, command string) finding.Remedy {
	return finding.RunOnNode("", command).WithCondition(condition)
}

// runOnMaster returns a remedy that tells the user to run command on Ganeti's master.
func (c *comparison) runOnMaster(command string) finding.Remedy {
	return finding.RunOnNode(c.Config.Master, command)
}

func (c *comparison) checkMember(m rolesync.Member) {
	node := finding.AboutNode(m.Name, "")
	name := safetext.QuoteWord(string(m.Name))
	remove := finding.RunInCluster("rolekey node remove " + name).WithCondition("if it is not in use")
	role := rolesync.FindRole(c.Config, c.View.FindRecord(m.Name))

	switch {
	case role == cluster.GanetiCandidate && !m.Candidate && m.Joined:
		c.checkUnpromoted(m)
	case role == cluster.GanetiRegular && m.Candidate:
		c.addError(wire.GanetiRoleDiffers, node, "it is a master candidate in Rolekey, but not in Ganeti", c.adviseDemotion()...)
	case role != cluster.GanetiCandidate && m.Candidate:
		c.addError(wire.GanetiRoleDiffers, node, "it is a master candidate in Rolekey, but no node of Ganeti", c.adviseDemotion()...)
	case m.Offline && role == cluster.GanetiRegular && c.isOnline(m.Name):
		c.addWarning(wire.GanetiRoleDiffers, node, "it is offline in Rolekey, but not in Ganeti, and gets no grants",
			finding.RunInCluster("rolekey node modify --offline=no "+name).WithCondition("if it is repaired"),
			c.runOnMaster(gntNode+" modify --offline=yes "+name).WithCondition("otherwise"))
	case role == cluster.GanetiRegular && c.View.FindRecord(m.Name).Held && !m.Offline:
		c.addNotice(node, "it is held, so sync would not copy a promotion in Ganeti",
			finding.RunInCluster("rolekey node modify --master-capable=yes --drained=no "+name).WithCondition("if you trust it"))
	case role == "":
		c.addNotice(node, "it is a node of Rolekey, but not of Ganeti",
			c.runOnMaster(gntNode+" add "+name).WithCondition("if it belongs in Ganeti"), remove)
	}

	if role == cluster.GanetiRemoved {
		c.addError(wire.GanetiNodeRemoved, node, "Ganeti has removed it, but it is still a node of Rolekey", remove)
	}
}

func (c *comparison) checkUnpromoted(m rolesync.Member) {
	const text = "it is a master candidate in Ganeti, but not in Rolekey, so it cannot serve as Ganeti's master"
	why := rolesync.ExplainBlock(c.View, m)
	name := safetext.QuoteWord(string(m.Name))
	promote := finding.RunInCluster("rolekey node promote " + name).WithCondition("if you trust it")
	demote := c.runOnMaster(gntNode + " modify --master-candidate=no " + name).WithCondition("otherwise")
	hasFailed := slices.ContainsFunc(c.View.Record.Report.Findings, func(f wire.GanetiFinding) bool {
		return f.Code == wire.GanetiRoleDiffers && f.Node == m.Name && !f.Warning
	})

	switch node := finding.AboutNode(m.Name, why); {
	case why == "" && c.AwaitsSync && !hasFailed:
		c.addNotice(node, text+" until the next sync", c.runOnMaster(syncCommand))
	case why == "":
		c.addError(wire.GanetiRoleDiffers, node, text, c.runOnMaster(syncCommand))
	case m.Name == c.Config.Master:
		c.addError(wire.GanetiRoleDiffers, node, "it is Ganeti's master, but no master candidate in Rolekey",
			promote, runHere("otherwise, on another candidate", gntCluster+" master-failover"))
	case m.Offline:
		c.addWarning(wire.GanetiRoleDiffers, node, text,
			finding.RunInCluster("rolekey node modify --offline=no "+name).WithCondition("if it is repaired"), demote)
	case c.View.FindRecord(m.Name).Held:
		c.addNotice(node, text, promote, demote)
	default:
		c.addError(wire.GanetiRoleDiffers, node, text, promote, demote)
	}
}

func (c *comparison) checkFlag() {
	if c.isFull() && c.Config.ModifySSHSetup {
		c.addError(wire.GanetiSetupDeficient, nil, "Ganeti's modify_ssh_setup is on, so Ganeti will authorize its own keys again", c.adviseFinish()...)
	}
}

// checkVoters warns if Rolekey has only one voter, unless the cluster has too few nodes to have more.
func (c *comparison) checkVoters() {
	const enough = 3
	voters := slices.DeleteFunc(slices.Clone(c.View.Members), func(m rolesync.Member) bool { return !m.Voter })
	if len(voters) == 1 && len(c.Config.Nodes) >= enough {
		c.addWarning(wire.GanetiRoleDiffers, nil,
			fmt.Sprintf("Rolekey has one voter, and needs %d working master candidates for more. "+
				"While %s is down, no change of roles or people takes effect", enough, voters[0].Name),
			finding.GiveAdvice("end a drain or hold, or promote another node with "+gntNode+" modify --master-candidate=yes; until then, keep that node running"))
	}
}

func (s Snapshot) isOnline(name cluster.Name) bool {
	return slices.ContainsFunc(s.Config.Nodes, func(n ganeti.Node) bool { return n.Name == name && !n.Offline })
}

func (s Snapshot) isFull() bool { return s.View.Record.Mode == cluster.GanetiFull }

// adviseFinish returns the remedies for a problem left by an interrupted "rolekey ganeti adopt" or
// "rolekey ganeti release": run one of the two again.
func (c *comparison) adviseFinish() []finding.Remedy {
	return []finding.Remedy{
		c.runOnMaster("rolekey ganeti adopt").WithCondition("to complete the adoption"),
		c.runOnMaster("rolekey ganeti release").WithCondition("to finish a release instead"),
	}
}
