package verify

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/masterd/state"
	"rolekey/rpc"
)

// What to do about logins that fail.
const (
	sshRemedy     = "on %s: systemctl restart ssh; sshd -t and sshd -T check and show its configuration, and journalctl -u ssh says why it refused"
	commandRemedy = "on %s: chage -l root (an expired password: passwd root), getent passwd root (its shell), and sshd -T -C user=root,host=localhost,addr=127.0.0.1 (ForceCommand) show why"
	slowRemedy    = "on %s: uptime shows whether the machine is overloaded; if it is not, look for what a login waits for: DNS (UseDNS), PAM, an AuthorizedKeysCommand, a ForceCommand or root's shell; then run verify again"
	blockedRemedy = "wait, and run verify again: after failed logins sshd blocks an address, by default for up to 10 minutes; on %s, journalctl -u ssh shows the penalty, or that too many connections wait (MaxStartups); PerSourcePenaltyExemptList in sshd_config exempts addresses"
	sourceRemedy  = "other candidates can log in. On %s: gnt-cluster ssh %s shows the error; check the node's own address and firewalls"
)

// reportLogins reports the results of the logins. It reports each fault once, for the node that
// causes it.
func (c *check) reportLogins(a *attempts) {
	if !c.s.Params.SSHSetup {
		return
	}
	c.writeSection("Verifying ssh logins")
	if c.forbidsReach() {
		c.reportForbiddenLogins(a.logins)
		return
	}
	c.reportUntried(a.logins)
	if c.reportLoneSource(a.logins) {
		return
	}
	lonely := map[*state.Node][]*login{} // by candidate: logins that fail only for it
	for _, to := range c.listAnswering() {
		t := groupLogins(to, a.logins)
		c.count.logins += len(t.worked)
		switch {
		case len(t.failed) == 0:
		case len(t.worked) == 0:
			c.noLogin[to.UUID] = true
			c.reportFailedLogins(to, t.failed)
		default:
			for _, l := range t.failed {
				switch {
				case l.hasFailedOnTarget() || classifyProblem(l.problem) == blocked:
					c.reportFailedLogins(to, []*login{l})
				case !c.reportKnownCause([]*login{l}):
					lonely[l.from] = append(lonely[l.from], l)
				}
			}
		}
		c.reportOtherAddresses(to, a.logins)
		c.checkUnknownKey(to, a.logins)
	}
	for _, from := range c.listSources() {
		if all := lonely[from]; len(all) > 0 {
			c.reportNode(from, CodeNodeSSH, "ssh communication with %s: %s; other candidates can log in there", joinTargets(all), all[0].problem).
				setRemedy(RepairNone, sourceRemedy, from.Name, all[0].to.Name)
		}
	}
}

// joinTargets returns the names of the nodes in a list of logins.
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
			c.reportNode(n, CodeNodeSSH, "could not test its SSH logins: %s", joinLines(all[i].err.Error()))
		}
	}
}

// reportLoneSource handles the case of a single candidate whose logins all fail. Then the
// candidate is probably the cause, not all other nodes.
func (c *check) reportLoneSource(all []*login) bool {
	var failed []*login
	for _, l := range all {
		if l.problem == "" || l.err != nil || classifyProblem(l.problem) == blocked {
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
		c.reportNode(failed[0].from, CodeNodeSSH, "ssh communication with %s: %s", joinTargets(failed), failed[0].problem).
			setRemedy(RepairNone, "on %s: gnt-cluster ssh %s shows the error; check the node's own address and firewalls", failed[0].from.Name, failed[0].to.Name)
	}
	return true
}

// reportFailedLogins reports a node to which no candidate can log in.
func (c *check) reportFailedLogins(to *state.Node, failed []*login) {
	if c.reportKnownCause(failed) {
		return
	}
	var who []string
	for _, l := range failed {
		if l.problem != noAnswer {
			who = append(who, string(l.from.Name))
		}
	}
	c.reportNode(to, CodeNodeSSH, "ssh communication with node '%s': %s (%s tried)", to.Name, c.explainProblem(failed[0]), joinNames(who)).setRemedy(RepairNone, "%s", failed[0].chooseRemedy())
}

// hasFailedOnTarget reports whether a login failed while the target worked on it, so that neither the
// candidate's key nor a firewall is the cause.
func (l *login) hasFailedOnTarget() bool {
	o := classifyProblem(l.problem)
	return o == noCommand || o == tooSlow
}

// explainProblem returns the setting of sshd that causes a problem, if known.
func (c *check) explainProblem(l *login) string {
	if set := c.findForcedCommand(l); set != "" && l.hasFailedOnTarget() {
		return l.problem + "; sshd there has " + set
	}
	return l.problem
}

// reportKnownCause reports whether earlier findings explain the failed logins, and says so in
// the report.
func (c *check) reportKnownCause(failed []*login) bool {
	why := c.findCause(failed[0])
	for _, l := range failed {
		if c.findCause(l) == "" {
			return false
		}
	}
	c.writeLine(fmt.Sprintf("  - NOTICE: %s cannot log in to %s, because of a finding above: %s", failed[0].from.Name, joinTargets(failed[:1]), why))
	return true
}

// reportOtherAddresses reports other addresses of a node at which logins fail.
func (c *check) reportOtherAddresses(to *state.Node, all []*login) {
	for _, l := range all {
		if l.to == to && l.address > 0 && l.err == nil && l.problem != "" && !c.noLogin[to.UUID] {
			c.addFinding("WARNING", CodeNodeSSH, "node", string(to.Name), fmt.Sprintf("at its further address %s: ssh communication with node '%s': %s (%s tried)", to.Addresses[l.address], to.Name, l.problem, l.from.Name)).
				setRemedy(RepairNone, "%s", l.chooseRemedy())
			return
		}
	}
}

// checkUnknownKey reports an sshd that accepted a new, unknown key.
func (c *check) checkUnknownKey(to *state.Node, all []*login) {
	for _, l := range all {
		switch {
		case l.to != to || l.unknownKey == "":
		case l.unknownKey == rpc.LoginRefused:
			c.count.refusedLogins++
		case !c.acceptsAnyKey[to.UUID]:
			c.acceptsAnyKey[to.UUID] = true
			c.reportNode(to, CodeNodeSSH, "node '%s' says that it could log in here as root with a key that nobody authorized", l.from.Name).
				setRemedy(RepairNone, anyKeyRemedy, to.Name, l.from.Name)
		}
	}
}

const anyKeyRemedy = "on %s: sshd -T -C user=root,host=localhost,addr=127.0.0.1 shows its configuration: check AuthorizedKeysCommand, TrustedUserCAKeys and PermitEmptyPasswords; if none of these allows the login, check which programs run on %s, which reported it"

// chooseRemedy returns the advice for a failed login. A wrong host key is also reported for the
// node itself.
func (l *login) chooseRemedy() string {
	switch classifyProblem(l.problem) {
	case unknownHostKey:
		changed := "its noded reports that to the master within a minute: then run verify again, and decide with accept-host-keys"
		if l.to.PendingHostKeys != nil {
			changed = "gnt-node accept-host-keys " + string(l.to.Name)
		}
		return fmt.Sprintf("if the administrator of %s has changed them, %s; if nobody has, another machine answers at this address", l.to.Name, changed)
	case blocked:
		return fmt.Sprintf(blockedRemedy, l.to.Name)
	case tooSlow:
		return fmt.Sprintf(slowRemedy, l.to.Name)
	case noCommand:
		return strings.ReplaceAll(commandRemedy, "%s", string(l.to.Name))
	default:
		return fmt.Sprintf(sshRemedy, l.to.Name)
	}
}
