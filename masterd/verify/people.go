package verify

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/candmap"
	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// peopleNotice is how far in advance verify reports that a person's access will expire.
const peopleNotice = 14 * 24 * time.Hour

// checkPeople checks the access of administrators. It reports access that is about to expire, and
// unmanaged key lines that would keep working after the person is removed.
func (c *check) checkPeople(keys *strayKeys) {
	lines := keys.awaitLines()
	if len(c.s.Admins)+len(lines) == 0 {
		return
	}

	c.writeSection("Verifying administrators")
	for i := range c.s.Admins {
		c.checkAccessExpiry(&c.s.Admins[i])
		c.checkOrigins(&c.s.Admins[i])
	}

	c.checkMasterLogin()
	c.reportStrayLines(lines)
	c.reportSharedKeys(keys)
	c.reportUnknownLines(keys)
}

// checkMasterLogin adds a finding if the cluster has administrators, but none of them can log in to the
// master. The finding is an error if some administrator has SSH keys that are meant for all nodes.
// Otherwise it is a notice, because the site may use keys that Rolekey does not manage.
func (c *check) checkMasterLogin() {
	if len(c.s.Admins) == 0 || !c.s.Params.SSHSetup || roles.CanAnybodyLogIn(c.s, c.readExpiryClock()) {
		return
	}
	const text = "no administrator can log in to the master: "
	if slices.ContainsFunc(c.s.Admins, func(a state.Admin) bool { return len(a.SSH) > 0 && a.Scope == nil }) {
		c.reportError(wire.CodeClusterConfig, "cluster", "", text+"the SSH keys for all nodes have expired, are suspended, or have no place to be used from").
			setRemedies(RepairNone,
				runInCluster("gnt-cluster admin list").WithCondition("to see the limits"),
				giveAdvice("change them, or give another person access"))
		return
	}
	c.reportNotice(text + "none has an SSH key for all nodes.")
}

// checkPeopleKeys compares the administrators' keys in n's authorized_keys with the keys that the map
// authorizes on n.
func (c *check) checkPeopleKeys(n *state.Node, a rpc.NodeState) {
	var listed []cluster.SSHKey
	// Judge expiry by the later of the master's and the node's clock, plus the allowed difference,
	// since the node may already have removed an expiring key.
	latest := c.now.Add(max(c.readings[n.UUID].Offset, 0) + c.findAllowance())
	for _, p := range c.held.ListPeopleOn(n.UUID) {
		listed = append(listed, p.SSH...)
		c.checkKeyOptions(n, p, a.SecurityKeys)
		if !p.Until.IsZero() && !latest.Before(p.Until) {
			continue
		}

		for _, k := range p.SSH {
			if !slices.ContainsFunc(a.People, k.Equal) && !rpc.IsDenied(a.Denied, sshkeys.Fingerprint(k)) {
				c.reportNode(n, wire.CodeNodeSSH, "An SSH key of administrator '%s' is not in the 'authorized_keys' file of node '%s'.", p.Name, n.Name).
					setCause(missingKeyCause, "").addPeople(p.Name).
					setRemedies(RepairNode, repairRemedy)
			}
		}
	}

	for _, k := range a.People {
		if !slices.ContainsFunc(listed, k.Equal) && !c.isKeyListed(n, k) {
			owner, note, people := describeKeyOwner(c.held.Map, k)
			c.reportNode(n, wire.CodeNodeSSH, "The SSH key %s of %s is in the 'authorized_keys' file of node '%s'%s.", sshkeys.Fingerprint(k), owner, n.Name, note).
				setCause(extraKeyCause, "a key of "+owner+note).addPeople(people...).
				setRemedies(RepairNode, repairRemedy)
		}
	}
}

// checkKeyOptions compares the options of a person's security keys on a node with those of the map.
func (c *check) checkKeyOptions(n *state.Node, p candmap.Person, lines []rpc.SecurityKeyLine) {
	for _, k := range p.SSH {
		if !k.IsSecurityKey() {
			continue
		}

		fingerprint := k.Fingerprint()
		want := p.Options.Find(k)
		if i := slices.IndexFunc(lines, func(l rpc.SecurityKeyLine) bool { return l.Fingerprint == fingerprint && l.KeyOptions != want }); i >= 0 {
			c.reportNode(n, wire.CodeNodeSSH,
				"The SSH key %s of administrator '%s' has the options '%s' "+
					"instead of '%s' in the 'authorized_keys' file of node '%s'.",
				fingerprint, p.Name, lines[i].KeyOptions, want, n.Name).
				setCause("a security key has wrong options in authorized_keys",
					fmt.Sprintf("'%s' instead of '%s'", lines[i].KeyOptions, want)).addPeople(p.Name).
				setRemedies(RepairNode, repairRemedy)
		}
	}
}

func (c *check) reportPerson(severity, name, text string) *Finding {
	return c.addFinding(severity, wire.CodeClusterConfig, "administrator", name, text)
}

// checkAccessExpiry reports a person whose access expires soon or has expired. Expiry is intended, so
// this is normally a notice. It is an error if it leaves no administrator who can log in, or none who
// can unlock candidates and backups.
func (c *check) checkAccessExpiry(p *state.Admin) {
	if p.Until.IsZero() || p.Until.Sub(c.readExpiryClock()) > peopleNotice {
		return
	}

	until := clocks.FormatTime(p.Until)
	extend := runInCluster("gnt-cluster admin modify %s --until DATE", quoteWord(p.Name))
	text := "access expires " + until
	cleanup := ""
	remedies := []finding.Remedy{
		extend.WithCondition("if the person is to keep the access"),
		giveAdvice("give somebody else access, too").WithCondition("or"),
	}

	if p.Expired(c.readExpiryClock()) {
		remove := runInCluster("gnt-cluster admin remove %s", quoteWord(p.Name))
		text = "access expired " + until
		cleanup = "; if the person has left: " + remove.Command
		remedies = []finding.Remedy{remove.WithCondition("if the person has left"), extend.WithCondition("or to give access again")}
	}

	if last := c.listLastKeyKinds(p); len(last) > 0 {
		c.reportPerson("ERROR", p.Name, text+", and no other administrator has "+strings.Join(last, " or ")).setRemedies(RepairNone, remedies...)
		return
	}
	c.reportNotice("administrator "+p.Name+": "+text+cleanup, p.Name)
}

// listLastKeyKinds returns the kinds of access for which administrator p is the last holder, so that
// nobody will have them once p's access expires. The possible values are "SSH access" and "a recipient
// key".
func (c *check) listLastKeyKinds(p *state.Admin) (kinds []string) {
	others := func(has func(a state.Admin) bool) bool {
		return slices.ContainsFunc(c.s.Admins, func(a state.Admin) bool { return has(a) && !a.Expired(p.Until) && !a.Expired(c.readExpiryClock()) })
	}
	if len(p.SSH) > 0 && p.Scope == nil && !others(func(a state.Admin) bool { return roles.CanLogIn(c.s, &a, p.Until) }) {
		kinds = append(kinds, "SSH access")
	}
	if p.Recipient != "" && c.s.Lock.Shared == "" && !others(func(a state.Admin) bool { return a.Recipient != "" }) {
		kinds = append(kinds, "a recipient key")
	}
	return kinds
}

// checkOrigins reports a person who may log in from a node that is not in the cluster any more.
func (c *check) checkOrigins(p *state.Admin) {
	var gone []string
	for _, id := range p.FromNodes {
		if c.s.Node(id) == nil {
			gone = append(gone, id.String())
		}
	}

	if len(gone) == 0 {
		return
	}

	text := "may log in from a node that is not in the cluster any more: " + joinNames(gone)
	if !roles.HasPlace(c.s, p) {
		text += "; there is no other place, so the SSH keys open nothing"
	}
	c.reportPerson("WARNING", p.Name, text).setRemedies(RepairNone,
		runInCluster("gnt-cluster admin modify %s --from PLACE", quoteWord(p.Name)).WithCondition("with --from for each place that remains"))
}
