package verify

import (
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// forbidsReach reports whether the cluster manages SSH access for people, but forbids logins from node
// to node (ssh_reach=none).
func (c *check) forbidsReach() bool {
	return c.s.Params.SSHSetup && c.held.SSHReach == cluster.ReachNone
}

// reportForbiddenLogins evaluates the candidates' test logins in a cluster that forbids SSH between
// nodes. Each successful login is an error. A login that got no decision from sshd causes only a
// notice, because such a site may well block SSH connections between its nodes.
func (c *check) reportForbiddenLogins(all []*login) {
	defer c.beginCheck(state.CheckForbiddenLogin)()

	undecided := 0
	for _, l := range all {
		switch l.ownKey {
		case rpc.LoginRefused:
			c.count.addRefusedLogin(l.isReused)
		case rpc.LoginAdmitted:
			c.reportNode(l.to, wire.CodeNodeSSH, "node '%s' says that it can log in here as root, although ssh_reach is none", l.from.Name).
				setCause("a node can log in as root, although ssh_reach is none", "according to "+string(l.from.Name)).setPeer(l.from).
				setRemedies(RepairNone, adviseOnNodeKey(l.from.Name)...)
		default:
			undecided++
		}
	}

	if undecided > 0 {
		c.reportNotice(formatCount(undecided, "login") + " between nodes could not be tried, " +
			"for example because of a firewall or an unknown host key. ssh_reach=none needs neither.")
	}
}

func adviseOnNodeKey(owner cluster.Name) []finding.Remedy {
	return []finding.Remedy{
		runInCluster("gnt-cluster admin found").WithCondition("to list the other lines and sources of keys"),
		giveAdvice("remove the one with the key of %s", owner),
	}
}

// reportHostKeyChanges adds a notice for each node with new host keys that the administrator has not
// accepted. It is used when nodes do not log in to each other. A notice is enough then, because only
// workstations use the roster's host keys.
func (c *check) reportHostKeyChanges() {
	for _, n := range c.s.SortedNodes() {
		switch p := n.PendingHostKeys; {
		case p == nil:
		case p.Rejected:
			c.reportNotice(string(n.Name) + " still has host keys that were rejected; gnt-cluster status says what to do.")
		default:
			c.reportNotice(string(n.Name) + " has new host keys; gnt-cluster ssh-config prints them after: gnt-node accept-host-keys " + string(n.Name))
		}
	}
}
