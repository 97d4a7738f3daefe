package verify

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// reportNodesWithoutLogin adds one notice that names the answering nodes to which no candidate has tried
// a login that should work. all holds the logins of this run. Only such a login reveals faults like an
// expired account or a wrong shell.
func (c *check) reportNodesWithoutLogin(all []*login) {
	tried := map[*state.Node]bool{}
	for _, l := range all {
		if l.err == nil && !c.forbidsReach() {
			tried[l.to] = true
		}
	}

	var names []string
	for _, n := range c.listAnswering() {
		if !tried[n] {
			names = append(names, string(n.Name))
		}
	}

	if len(names) > 0 {
		c.reportNotice("Not checked: whether a login runs a command on " + joinNames(names) + " (" + c.explainNoLogin() + ").")
	}
}

// explainNoLogin returns the reason why some nodes were not the target of a login.
func (c *check) explainNoLogin() string {
	switch {
	case !c.s.Params.SSHSetup:
		return "the cluster does not manage SSH"
	case c.forbidsReach():
		return "ssh_reach=none"
	case c.held.SSHReach == cluster.ReachMaster:
		return "ssh_reach=master"
	}
	return "no other master candidate could try"
}

// reportStoppedSSHDs warns of each node that reports that its sshd does not listen. all holds the logins
// of this run. It skips a node if the failure of its logins is already reported, or if a login to it
// has worked.
func (c *check) reportStoppedSSHDs(all []*login) {
	c.forEachAnswer(func(n *state.Node, a rpc.NodeState) {
		hasWorked := func(l *login) bool { return l.to == n && l.err == nil && l.problem == "" && !c.forbidsReach() }
		if !a.SSHDStopped || c.noLogin[n.UUID] || slices.ContainsFunc(all, hasWorked) {
			return
		}

		c.stoppedSSHD[n.UUID] = true
		c.addFinding("WARNING", wire.CodeNodeSSH, "node", string(n.Name), "sshd does not listen, so nobody can log in, not even with an emergency key").
			setRemedies(RepairNone,
				finding.RunOnNode(n.Name, c.formatSSHDRestart(n)),
				runOnNode(n.Name, "journalctl --unit=ssh --unit=sshd --lines=50").WithCondition("if it does not start"))
	})
}
