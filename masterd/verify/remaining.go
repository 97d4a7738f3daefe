package verify

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/report/textform"
	"rolekey/internal/task"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// gatherWithRemaining collects the nodes' states, and refreshes the list of remaining access in
// parallel. If a new map was committed in the meantime, it refreshes the list once more.
func (c *check) gatherWithRemaining(ctx context.Context) {
	var background task.Fanout
	before := c.s.Head().Hash
	background.Go(func() { c.remaining = c.ask.RefreshRemaining(ctx) })
	c.runEach(func() { c.gatherStates(ctx) })
	background.Wait()
	if c.s.Head().Hash != before {
		c.remaining = c.ask.RefreshRemaining(ctx)
	}
}

// reportRemaining reports the revoked credentials that may still work (the remaining access), and the
// people who are locked out of individual nodes with "noded deny".
func (c *check) reportRemaining() {
	list := c.remaining.OmitNotices().OmitReason(remaining.KnownRoot) // checkRotations reports CA keys that may be known
	if len(list) > 0 {
		c.writeSection("Verifying revocations")
	}
	if others := list.OmitReason(remaining.RemovedMachine); len(others) < len(list) {
		c.reportNotice("Revoked keys may still work on a removed machine; gnt-cluster remaining lists them.")
		list = others
	}

	shared := list.ListFindings()
	for i, e := range list {
		code, kind, name := classifyEntry(e)
		var f *Finding
		if e.Severity.IsDismissible() {
			f = c.addFinding("WARNING", code, kind, name, e.String())
		} else {
			f = c.reportError(code, kind, name, "%s", e)
		}
		f.setRemedy(RepairNone, "%s", e.Remedy)
		f.adoptFinding(shared[i])
	}

	for _, f := range c.ask.DescribeSearch(nil).SelectCode(remaining.CodeNotSearched) {
		c.reportGap(f)
	}

	c.forEachAnswer(c.reportDenials)
}

// reportGap adds a notice that some checks could not determine whether revoked credentials still work.
// The finding f supplies the reasons and remedies.
func (c *check) reportGap(f finding.Finding) {
	f.Code = textform.CodeVerifyNotice
	c.notices = append(c.notices, f)

	line := f.Summarize()
	if details := f.ListDetails(); len(details) > 0 {
		line += ": " + strings.Join(details, "; ")
	}
	for rest := f.Remedies; len(rest) > 0; {
		var remedy finding.Remedy
		remedy, rest = finding.JoinNodes(rest, finding.MaxNamed)
		line += ". Remedy: " + textform.FormatRemedies([]finding.Remedy{remedy})
	}

	// A log line that begins with people's names is hidden from readers without the admin permission,
	// so write a separate summary line for those readers.
	if len(f.People) > 0 {
		c.writeRemark(f.Summarize() + ".")
		line = textform.FormatIncompletePerson(strings.Join(f.People, ", ")) + ": " + line
	}
	c.writeRemark(line + ".")
}

// classifyEntry returns the error code for an entry of remaining access, and the kind and name of the
// object under which it is reported.
func classifyEntry(e remaining.Entry) (code, kind, name string) {
	switch {
	case e.Holder.Kind == remaining.Person:
		return wire.CodeClusterConfig, "administrator", e.Holder.Name
	case e.Reason == remaining.OnlyExpires, e.Reason == remaining.NarrowedCertificate:
		return wire.CodeClusterGrant, "cluster", ""
	case e.Reason == remaining.StaleCRL:
		return wire.CodeNodeGrant, "node", string(e.Node)
	case e.Node == "":
		return wire.CodeClusterConfig, "cluster", ""
	case e.Credential == remaining.RecipientKey:
		return wire.CodeNodeKey, "node", string(e.Node)
	case e.Credential == remaining.Certificate:
		return wire.CodeNodeMap, "node", string(e.Node)
	}
	return wire.CodeNodeSSH, "node", string(e.Node)
}

// reportDenials warns about each person whom root on n has locked out with "noded deny".
func (c *check) reportDenials(n *state.Node, a rpc.NodeState) {
	for _, d := range a.Denied[:min(len(a.Denied), maxFindings+1)] {
		name := quoteWord(d.Name)
		f := c.addFinding("WARNING", wire.CodeNodeSSH, "node", string(n.Name),
			fmt.Sprintf("it has refused the SSH keys of %s since %s, because root there ran noded deny", name, clocks.FormatTime(d.Since))).
			setCause("root has denied access with noded deny", "").setCondition(health.Denying).addPeople(sanitizeText(d.Name))

		if c.s.Admin(d.Name) == nil {
			f.setRemedies(RepairNone,
				runOnNode(n.Name, "noded deny --undo %s", name).WithCondition("if the person is removed for good, because the denial then adds nothing"))
		} else {
			f.setRemedies(RepairNone,
				runInCluster("gnt-cluster admin remove %s", name).WithCondition("if the person is to lose all access"),
				runOnNode(n.Name, "noded deny --undo %s", name).WithCondition("or to give the access back"))
		}
	}
}

// isKeyListed reports whether c.remaining already warns that node n may not have enforced the
// revocation of the given key. Such a key may still be in Rolekey's lines of authorized_keys.
func (c *check) isKeyListed(n *state.Node, key cluster.SSHKey) bool {
	return slices.ContainsFunc(c.remaining, func(e remaining.Entry) bool {
		return e.Node == n.Name && e.Reason == remaining.NotEnforced && e.Credential == remaining.SSHKey && slices.Contains(e.Keys, sshkeys.Fingerprint(key))
	})
}

// isLockListed reports whether the list of remaining access already says that a removed recipient key
// can still decrypt n's data.
func (c *check) isLockListed(n *state.Node) bool {
	return slices.ContainsFunc(c.remaining, func(e remaining.Entry) bool { return e.Node == n.Name && e.Reason == remaining.OldLock })
}
