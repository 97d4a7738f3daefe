package verify

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/services/restarts"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// checkServices compares r, the report of node n about its services' files and units, with what the
// node's grants specify.
func (c *check) checkServices(n *state.Node, want rpc.GrantsSettleRequest, r rpc.GrantsReport) {
	defer c.beginCheck(state.CheckServices)()

	list := c.s.GrantsOf(n.UUID)
	told := len(c.findings)
	if n.HeldGrants.IsZero() {
		c.reportStrayGrants(n, list, r)
		for _, i := range list.Items {
			first := len(c.findings)
			c.checkGrant(n, i, r)
			c.reportEvidence(restarts.Service{Node: n, Item: i, Report: &r})
			for _, f := range c.findings[first:] {
				f.setKey(i.Name)
			}
		}
	} else {
		for i := range r.Grants {
			c.checkGrantExpiry(n, &r.Grants[i], false)
		}
	}

	if r.Trust != want.Trust {
		// Report outdated CA files after the problems of individual grants, which may be the cause.
		const text = "its services do not have the newest certificates of the authorities, and the newest lists of revoked certificates"
		c.adviseOnAuthorityFiles(c.reportNode(n, wire.CodeNodeGrant, text), n)
	}
	if r.List != want.List && r.Trust == want.Trust && len(c.findings) == told {
		c.reportNode(n, wire.CodeNodeGrant, "its services follow an older list of grants").setRemedies(RepairNode, repairRemedy)
	}

	for _, u := range r.Units {
		if !restarts.HasDied(&r, u.Unit) {
			c.reportUnit(n, u)
		}
	}
	for _, unit := range restarts.ListDead(list, &r) {
		c.reportNode(n, wire.CodeNodeGrant, "%s", restarts.DescribeDeath(&r, unit)).
			setRemedies(RepairNone,
				finding.RunOnNode(n.Name, restarts.FormatStart(&r, unit)),
				giveAdvice("write restart instead of reload in the grant").WithCondition("if a reload ends the program"))
	}
}

// reportEvidence reports any signs that service s is not using the newest files of its grant.
func (c *check) reportEvidence(s restarts.Service) {
	for _, f := range s.ListFindings(c.s.Grants) {
		switch text := "grant " + s.Item.Name + ": " + f.Text; f.Severity {
		case finding.OK:
			c.reportNodeNotice(s.Node, "it is not known whether a service uses its newest files", text)
		case finding.Warning:
			c.addFinding("WARNING", wire.CodeNodeGrant, "node", string(s.Node.Name), text).setRemedies(RepairNone, f.Remedies...)
		default:
			c.reportNode(s.Node, wire.CodeNodeGrant, "%s", text).setRemedies(RepairNone, f.Remedies...)
		}
	}
}

// reportStrayGrants reports files that n still has from grants that are not assigned to it.
func (c *check) reportStrayGrants(n *state.Node, list *grants.List, r rpc.GrantsReport) {
	for _, g := range r.Grants {
		if list.Item(g.Name) == nil {
			c.reportNode(n, wire.CodeNodeGrant, "still has files of grant %s, which it does not get", g.Name).
				setCause("still has files of grants that it does not get", g.Name).setRemedies(RepairNode, repairRemedy)
		}
	}
}

// checkGrant checks, based on the node's report r, that n has correct and current files for grant i.
func (c *check) checkGrant(n *state.Node, i *grants.Item, r rpc.GrantsReport) {
	if i.LacksValue() {
		return // checkGrantValues reports the missing value
	}
	if c.s.IsWithheldUntilPromotion(n, i.Name) { // reportUnconfirmed reports that its files are not renewed
		if at := slices.IndexFunc(r.Grants, func(g rpc.GrantReport) bool { return g.Name == i.Name }); at >= 0 {
			c.checkGrantExpiry(n, &r.Grants[at], false)
		}
		return
	}
	if err := c.s.CheckIssuable(c.s.GrantsOf(n.UUID), i); err != nil {
		c.reportNode(n, wire.CodeNodeGrant, "grant %s: it can get no certificate: %v", i.Name, err).
			setCause("grant "+i.Name+": it can get no certificate", err.Error()).
			setRemedies(RepairNone, editGrantsRemedy, giveAdvice("rename the node").WithCondition("or"))
		return
	}

	at := slices.IndexFunc(r.Grants, func(g rpc.GrantReport) bool { return g.Name == i.Name })
	if at < 0 {
		at = 0
		r.Grants = []rpc.GrantReport{{Name: i.Name, Missing: true}}
	}
	g := r.Grants[at]

	hasExpired := !g.Ends.IsZero() && !c.now.Before(g.Ends) // checkGrantExpiry reports an expired certificate
	isCurrent := !g.Outdated && g.Problem == "" && r.List == c.s.GrantsOf(n.UUID).Digest()
	if err := restarts.CheckDates(c.s.Grants, i, g.Ends, c.now); err != nil && isCurrent && !hasExpired {
		g.Problem = err.Error()
	}

	text := ""
	switch {
	case g.Cause == rpc.GrantCauseGroup:
		text = "cannot be given to group " + i.Group
	case g.Missing:
		text = "its files are missing"
	case g.Outdated:
		text = "its files are outdated"
	case g.Problem != "":
		text = "its files are not as they should be"
	default:
		c.checkGrantExpiry(n, &g, true)
		return
	}

	cause := "grant " + i.Name + ": " + text
	if g.Problem != "" {
		text += ": " + g.Problem
	}
	f := c.reportNode(n, wire.CodeNodeGrant, "grant %s: %s", i.Name, text).setCause(cause, g.Problem)
	c.adviseOnGrant(f, n, i, g)
}

func (c *check) adviseOnGrant(f *Finding, n *state.Node, i *grants.Item, g rpc.GrantReport) {
	switch {
	case g.Cause == rpc.GrantCauseGroup:
		f.setRemedies(RepairNone,
			runOnNode(n.Name, "groupadd --system %s", quoteWord(i.Group)),
			editGrantsRemedy.WithCondition("or name another group"))
	case i.Authority() != "":
		c.adviseOnAuthorityFiles(f, n)
	default:
		adviseRepair(f, n)
	}
}

func adviseRepair(f *Finding, n *state.Node) {
	f.setRemedies(RepairNode, repairRemedy, adviseJournal(n.Name, "rolekey-noded").WithCondition("if that does not help"))
}

// adviseOnAuthorityFiles sets the remedies for a finding about files that come from a service CA. It
// normally advises a repair. After the cluster was recovered from old data, however, the CAs may have
// stopped issuing. A repair cannot provide the files then, so the advice is to fix the CA first.
func (c *check) adviseOnAuthorityFiles(f *Finding, n *state.Node) {
	if c.s.Grants == nil || c.s.Grants.Held.IsZero() {
		adviseRepair(f, n)
		return
	}
	f.setRemedies(RepairNone, giveAdvice("first correct the error about the authority, which issues nothing since the recovery"))
}

// renewalGrace is the longest that the renewal of a service certificate may be overdue before it is
// reported. It allows for the up to 15 minutes that a node waits after a failed renewal.
const renewalGrace = 20 * time.Minute

// checkGrantExpiry reports a certificate that has expired, or whose renewal is late.
func (c *check) checkGrantExpiry(n *state.Node, g *rpc.GrantReport, renews bool) {
	if g.Ends.IsZero() {
		return
	}

	const overdue = "the renewal of certificates for services is late"
	remedies := []finding.Remedy{giveAdvice("noded tries again automatically"), adviseJournal(n.Name, "rolekey-noded")}
	now := c.now.Add(-c.masterLead)
	window := g.Ends.Sub(g.Renews)
	late := now.Sub(g.Renews) - c.findAllowance()

	switch {
	case !now.Before(g.Ends):
		c.reportNode(n, wire.CodeNodeGrant, "grant %s: its certificate expired %s", g.Name, clocks.FormatTime(g.Ends)).
			groupUnder("certificates for services have expired").setRemedies(RepairNode, remedies...)
	case !renews || g.Renews.IsZero() || late < min(renewalGrace, window/4):
	case late < window/2:
		c.addFinding("WARNING", wire.CodeNodeGrant, "node", string(n.Name),
			"grant "+g.Name+": its certificate should have been renewed "+
				clocks.FormatTime(g.Renews)+", and expires "+clocks.FormatTime(g.Ends)).
			groupUnder(overdue).setRemedies(RepairNode, remedies...)
	default:
		c.reportNode(n, wire.CodeNodeGrant, "grant %s: its certificate should have been renewed %s, and expires %s",
			g.Name, clocks.FormatTime(g.Renews), clocks.FormatTime(g.Ends)).
			groupUnder(overdue).setRemedies(RepairNode, remedies...)
	}
}

// How long a unit's reload or restart may be pending before the warning becomes an error. A restart
// gets more time, because it also waits for the restarts on other nodes.
const (
	reloadGrace  = 2 * time.Minute
	restartGrace = time.Hour
)

// reportUnit reports a systemd unit that has not been reloaded or restarted since its grant's files
// changed, and so still uses the old files.
func (c *check) reportUnit(n *state.Node, u rpc.UnitReport) {
	if u.Manual {
		c.reportNodeNotice(n, "does not run systemd, so reload this service yourself after each change", u.Unit)
		return
	}

	action, patience := "reload", reloadGrace
	if u.Restart {
		action, patience = "restart", restartGrace
	}
	text := fmt.Sprintf("unit %s is not %sed since %s, so it uses former files: %s", u.Unit, action, clocks.FormatTime(u.Since), cmp.Or(u.Problem, "it is due"))
	cause := "services use former files until their " + action
	detail := u.Unit + ": " + cmp.Or(u.Problem, "it is due")

	switch {
	case u.FilesGone && grants.CheckUnit(u.Unit) == nil:
		lost := restarts.DescribeLostFiles(n.Name, u.Unit)
		c.reportNode(n, wire.CodeNodeGrant, "%s", text).setCause(lost.Text, u.Problem).setRemedies(RepairNone, lost.Remedies...)
	case u.Blocked:
		c.reportNode(n, wire.CodeNodeGrant, "%s", text).setCause(cause, detail).
			setRemedies(RepairNone, giveAdvice("make sure that the other node is online and runs the unit"), c.adviseRestart(n, u.Unit))
	case u.Pending && c.now.Sub(u.Since).Abs() < patience:
		c.addFinding("WARNING", wire.CodeNodeGrant, "node", string(n.Name), text).setCause(cause, detail).
			setRemedies(RepairNone, runInCluster("gnt-cluster grants status").WithCondition("the "+action+" is under way; to follow it"))
	default:
		c.reportNode(n, wire.CodeNodeGrant, "%s", text).setCause(cause, detail).
			setRemedies(RepairNode,
				runOnNode(n.Name, "systemctl status %s", quoteWord(u.Unit)),
				giveAdvice("noded repeats the %s until it works", action))
	}
}

// adviseRestart returns the remedy for a blocked restart of unit on n. The unit name comes from the
// node's report, so it is put into a command only if one of the node's grants really lists that unit.
func (c *check) adviseRestart(n *state.Node, unit string) finding.Remedy {
	if !slices.ContainsFunc(c.s.GrantsOf(n.UUID).Items, func(i *grants.Item) bool { return i.Unit() == unit }) {
		return runInCluster("gnt-cluster grants status")
	}
	return runInCluster("gnt-cluster grants allow-restart %s", quoteWord(unit)).WithCondition("or, if you accept an outage, to restart it anyway")
}
