package verify

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/internal/report/fault"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// reportLogins reports the results of the logins. It reports each fault once, for the node that
// causes it.
func (c *check) reportLogins(a *attempts) {
	defer c.beginCheck(state.CheckFailedLogins)()

	if !c.s.Params.SSHSetup {
		return
	}

	c.writeSection("Verifying ssh logins")
	if c.forbidsReach() {
		c.reportForbiddenLogins(a.logins)
		return
	}

	c.reportUntried(a.logins)
	a.logins = c.reportUnnegotiated(a.logins)
	if c.reportLoneSource(a.logins) {
		return
	}

	lonely := map[*state.Node][]*login{} // per candidate, its failed logins to nodes that other candidates can log in to
	byTarget := indexByTarget(a.logins)
	for _, to := range c.listAnswering() {
		t := groupLogins(byTarget[to])
		c.count.logins += len(t.worked)
		switch {
		case len(t.failed) == 0:
		case len(t.worked) == 0:
			c.noLogin[to.UUID] = true
			c.reportFailedLogins(to, t.failed, state.CheckLogin)
		default:
			for _, l := range t.failed {
				switch {
				case l.hasFailedOnTarget() || l.obstacle == fault.Blocked:
					c.reportFailedLogins(to, []*login{l}, state.CheckFailedLogins)
				case !c.reportKnownCause([]*login{l}):
					lonely[l.from] = append(lonely[l.from], l)
				}
			}
		}

		c.reportOtherAddresses(to, byTarget[to])
		c.checkUnknownKey(to, byTarget[to])
	}

	for _, from := range c.listSources() {
		if all := lonely[from]; len(all) > 0 {
			c.reportNode(from, wire.CodeNodeSSH, "ssh communication with %s: %s; other candidates can log in there", joinTargets(all), all[0].problem).
				setCause("cannot log in where other candidates can", joinTargets(all)+": "+cutToReason(all[0].problem)).setPeer(from).
				setRemedies(RepairNone, adviseOnSource(all[0])...)
		}
	}
}

// reportUnnegotiated adds a notice for each sshd that has no algorithm in common with noded's built-in
// SSH client. This is not an error, since ssh(1) may still be able to connect. It returns the logins
// that were not affected.
func (c *check) reportUnnegotiated(all []*login) (others []*login) {
	reported := map[*state.Node]bool{}
	for _, l := range all {
		switch {
		case l.problem == "" || l.obstacle != fault.NoCommonAlgorithm:
			others = append(others, l)
		case !reported[l.to]:
			reported[l.to] = true
			c.reportNodeNotice(l.to, "has an sshd whose logins were not checked", "it offers no key exchange, cipher or MAC that Rolekey's test client has")
		}
	}
	return others
}

// joinTargets formats the target nodes of the logins for a message, as in "nodes 'a', 'b'".
func joinTargets(all []*login) string {
	var names []string
	for _, l := range all {
		names = append(names, "'"+string(l.to.Name)+"'")
	}
	return map[bool]string{true: "node ", false: "nodes "}[len(all) == 1] + joinNames(names)
}

// reportUntried reports candidates that could not try any login.
func (c *check) reportUntried(all []*login) {
	for _, n := range c.listSources() {
		i := slices.IndexFunc(all, func(l *login) bool { return l.from == n && l.err != nil })
		if i >= 0 && !c.keyless[n.UUID] {
			c.reportNode(n, wire.CodeNodeSSH, "could not test its SSH logins: %s", describeError(all[i].err)).
				setCause("could not test its SSH logins", describeError(all[i].err)).setCheck(state.CheckState)
		}
	}
}

// reportLoneSource handles the case in which only one candidate tests logins, and all of them fail. It
// blames that candidate, which is a more likely cause than all the targets. It returns true if this
// case applied.
func (c *check) reportLoneSource(all []*login) bool {
	var failed []*login
	for _, l := range all {
		if l.problem == "" || l.err != nil || l.obstacle == fault.Blocked {
			return false
		}
		if l.address == 0 {
			failed = append(failed, l)
		}
	}

	if len(failed) < 2 || len(c.listSources()) != 1 {
		return false
	}

	if !c.reportKnownCause(failed) {
		c.reportNode(failed[0].from, wire.CodeNodeSSH, "ssh communication with %s: %s", joinTargets(failed), failed[0].problem).
			setCause("cannot log in to any node", cutToReason(failed[0].problem)).setPeer(failed[0].from).
			setRemedies(RepairNone, adviseOnSource(failed[0])...)
	}
	return true
}

// reportFailedLogins reports failed logins as a fault of their target node, unless earlier findings
// already explain them. The finding belongs to the given check.
func (c *check) reportFailedLogins(to *state.Node, failed []*login, name state.VerifyCheck) {
	defer c.beginCheck(name)()

	if c.reportKnownCause(failed) {
		return
	}

	if ports := c.answers[to.UUID].SSHPorts; len(ports) > 0 {
		c.reportNode(to, wire.CodeNodeSSH, "its sshd listens at port %d, not at %d", ports[0], to.Ports.SSH).groupUnder("sshd listens at another port").
			setRemedies(RepairNone, runInCluster("gnt-node modify --node-parameters ssh_port=%d %s", ports[0], to.Name))
		return
	}

	var who []string
	for _, l := range failed {
		if !l.skipped {
			who = append(who, string(l.from.Name))
		}
	}

	remedies := c.adviseOnLogin(to, failed[0].obstacle)
	if c.isClockAhead(to) { // the target's sshd may consider the keys expired
		remedies = []finding.Remedy{giveAdvice("correct the clock that is reported as wrong, and verify again")}
	}

	c.reportNode(to, wire.CodeNodeSSH, "ssh communication with node '%s': %s (%s tried)", to.Name, c.explainProblem(failed[0]), joinNames(who)).
		setCause(c.describeFailure(failed[0])).setRemedies(RepairNone, remedies...)
}

// hasFailedOnTarget reports whether the login reached the target node, but then was too slow or could
// not run its command. Such a failure rules out the candidate's key and a firewall as causes.
func (l *login) hasFailedOnTarget() bool {
	return l.obstacle == fault.NoCommand || l.obstacle == fault.TooSlow
}

// explainProblem returns the error message of a failed login. If a forced command in sshd's
// configuration may be the cause, it appends that setting.
func (c *check) explainProblem(l *login) string {
	if set := c.findForcedCommand(l); set != "" && l.hasFailedOnTarget() {
		return l.problem + "; sshd there has " + set
	}
	return l.problem
}

// reportKnownCause returns true if earlier findings explain all of the failed logins. In that case it
// also writes a remark that points to the earlier finding.
func (c *check) reportKnownCause(failed []*login) bool {
	why := c.findCause(failed[0])
	for _, l := range failed {
		if c.findCause(l) == "" {
			return false
		}
	}
	const remark = "%s cannot log in to %s, because of a finding above: %s"
	if c.admitLine(remark) {
		c.writeRemark(fmt.Sprintf(remark, failed[0].from.Name, joinTargets(failed[:1]), why))
	}
	return true
}

// reportOtherAddresses warns if a login failed at a secondary address of the target node. The warning
// is left out if all logins at the node's first address failed too.
func (c *check) reportOtherAddresses(to *state.Node, all []*login) {
	for _, l := range all {
		if l.address > 0 && l.err == nil && l.problem != "" && !c.noLogin[to.UUID] {
			c.addFinding("WARNING", wire.CodeNodeSSH, "node", string(to.Name),
				fmt.Sprintf("at its further address %s: ssh communication with node '%s': %s (%s tried)",
					to.Addresses[l.address], to.Name, l.problem, l.from.Name)).
				setCause("logins fail at a further address", to.Addresses[l.address].String()+": "+cutToReason(l.problem)).
				setRemedies(RepairNone, c.adviseOnLogin(to, l.obstacle)...)
			return
		}
	}
}

// checkUnknownKey reports the target node if its sshd accepted the newly generated, unauthorized key
// that a test login offered. It also counts the refusals of such keys.
func (c *check) checkUnknownKey(to *state.Node, all []*login) {
	for _, l := range all {
		switch {
		case l.unknownKey == "":
		case l.unknownKey == rpc.LoginRefused:
			c.count.refusedLogins++
		case !c.acceptsAnyKey[to.UUID]:
			c.acceptsAnyKey[to.UUID] = true
			c.reportNode(to, wire.CodeNodeSSH, "node '%s' says that it could log in here as root with a key that nobody authorized", l.from.Name).
				setCause(anyKeyCause, "according to "+string(l.from.Name)).setCheck(state.CheckUnknownKey).setPeer(l.from).
				setRemedies(RepairNone, c.adviseOnAnyKey(to)...)
		}
	}
}

const (
	anyKeyCause    = "sshd lets root log in with a key that nobody authorized"
	showSSHDConfig = "sshd -T -C user=%s,host=localhost,addr=127.0.0.1"
)

// describeFailure returns the general cause of a failed login, by which findings are grouped, and the
// detail that is specific to this login.
func (c *check) describeFailure(l *login) (text, detail string) {
	switch l.obstacle {
	case fault.UnknownHostKey:
		return "sshd has a host key that is not in the roster", ""
	case fault.LoginRefused:
		return "sshd refuses the keys of the master candidates", ""
	case fault.NoCommand:
		return "SSH logins run no command", c.explainProblem(l)
	case fault.TooSlow:
		return "SSH logins take too long", c.explainProblem(l)
	case fault.Blocked:
		return "sshd blocks a master candidate temporarily", string(l.from.Name)
	default:
		return "sshd does not answer", cutToReason(l.problem)
	}
}

// cutToReason shortens a wrapped error message for display. It keeps only the innermost cause, which
// follows the last colon and space.
func cutToReason(problem string) string {
	parts := strings.Split(problem, ": ")
	return parts[len(parts)-1]
}

func (c *check) adviseOnAnyKey(n *state.Node) []finding.Remedy {
	return []finding.Remedy{
		runOnNode(n.Name, showSSHDConfig, c.getAccount(n)),
		giveAdvice("check AuthorizedKeysCommand, TrustedUserCAKeys and PermitEmptyPasswords in the output"),
		giveAdvice("check which programs run on the node that reported it").WithCondition("if none of these allows the login"),
	}
}

func adviseOnSource(l *login) []finding.Remedy {
	return []finding.Remedy{runOnNode(l.from.Name, "gnt-cluster ssh %s true", l.to.Name), giveAdvice("check the candidate's own address and firewalls")}
}

// adviseOnLogin returns the remedies for a login to n that failed with the fault code o. A wrong host
// key also gets a finding of its own, from checkHostKeys.
func (c *check) adviseOnLogin(n *state.Node, o fault.Code) []finding.Remedy {
	journal := runOnNode(n.Name, "journalctl --unit=ssh --unit=sshd --lines=50")
	switch o {
	case fault.UnknownHostKey:
		changed := giveAdvice("noded reports that within a minute; then run verify again, and decide with accept-host-keys")
		if n.PendingHostKeys != nil {
			changed = runInCluster("gnt-node accept-host-keys %s", n.Name)
		}
		return []finding.Remedy{
			changed.WithCondition("if its administrator has changed the host keys"),
			giveAdvice("find out which machine answers at this address").WithCondition("if nobody has"),
		}
	case fault.Blocked:
		return []finding.Remedy{
			giveAdvice("wait for up to 10 minutes, and verify again; PerSourcePenaltyExemptList in sshd_config exempts addresses"),
			journal.WithCondition("to see the penalty, or whether too many connections wait (MaxStartups)"),
		}
	case fault.TooSlow:
		return []finding.Remedy{
			runOnNode(n.Name, "uptime"),
			giveAdvice("check UseDNS, PAM, AuthorizedKeysCommand, ForceCommand and root's shell").WithCondition("if the machine is not overloaded"),
		}
	case fault.NoCommand:
		return []finding.Remedy{
			runOnNode(n.Name, "chage -l %s", c.getAccount(n)), runOnNode(n.Name, "getent passwd %s", c.getAccount(n)),
			runOnNode(n.Name, showSSHDConfig, c.getAccount(n)),
			giveAdvice("look for an expired password, a wrong shell or a ForceCommand in the output"),
		}
	default:
		return []finding.Remedy{
			journal.WithCondition("to see why"),
			finding.RunOnNode(n.Name, c.formatSSHDRestart(n)).WithCondition("then, if its configuration is good (sshd otherwise stays down)"),
		}
	}
}

func (c *check) getAccount(n *state.Node) string {
	return c.answers[n.UUID].Readiness.GetAccountOrRoot()
}
