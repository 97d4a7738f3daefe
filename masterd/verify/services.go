package verify

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/internal/restarts"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// checkServices compares what a node says of its services with what they should have.
func (c *check) checkServices(n *state.Node, want rpc.GrantsSettleRequest, r rpc.GrantsReport) {
	list, told := c.s.GrantsOf(n.UUID), len(c.findings)
	if n.HeldGrants.IsZero() {
		c.reportStrayGrants(n, list, r)
		for _, i := range list.Items {
			c.checkGrant(n, i, r)
		}
	} else {
		for i := range r.Grants {
			c.checkGrantExpiry(n, &r.Grants[i], false)
		}
	}
	if r.Trust != want.Trust { // after what may prevent it
		c.reportNode(n, CodeNodeGrant, "its services do not have the newest certificates of the authorities, and the newest lists of revoked certificates").
			setRemedy(RepairNode, "gnt-cluster verify --repair; if that does not help, the log of rolekey-noded on %s says why", n.Name)
	}
	if r.List != want.List && r.Trust == want.Trust && len(c.findings) == told {
		c.reportNode(n, CodeNodeGrant, "its services follow an older list of grants").setRemedy(RepairNode, "gnt-cluster verify --repair")
	}
	for _, u := range r.Units {
		if !restarts.HasDied(&r, u.Unit) {
			c.reportUnit(n, u)
		}
	}
	for _, unit := range restarts.ListDead(list, &r) {
		c.reportNode(n, CodeNodeGrant, "%s", restarts.DescribeDeath(unit)).
			setRemedy(RepairNone, "on %s: systemctl start %s; if a reload ends the program, write restart instead of reload in the grant", n.Name, quoteWord(unit))
	}
}

// reportStrayGrants reports files of grants that the node does not get.
func (c *check) reportStrayGrants(n *state.Node, list *grants.List, r rpc.GrantsReport) {
	for _, g := range r.Grants {
		if list.Item(g.Name) == nil {
			c.reportNode(n, CodeNodeGrant, "still has files of grant %s, which it does not get", g.Name).setRemedy(RepairNode, "gnt-cluster verify --repair")
		}
	}
}

// checkGrant checks one grant that a node gets.
func (c *check) checkGrant(n *state.Node, i *grants.Item, r rpc.GrantsReport) {
	if i.LacksValue() {
		return // checkGrantValues reports it
	}
	if err := c.s.CheckIssuable(c.s.GrantsOf(n.UUID), i); err != nil {
		c.reportNode(n, CodeNodeGrant, "grant %s: it can get no certificate: %v", i.Name, err).setRemedy(RepairNone, "gnt-cluster grants edit; or rename the node")
		return
	}
	at := slices.IndexFunc(r.Grants, func(g rpc.GrantReport) bool { return g.Name == i.Name })
	if at < 0 {
		at, r.Grants = 0, []rpc.GrantReport{{Name: i.Name, Missing: true}}
	}
	g := r.Grants[at]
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
	if g.Problem != "" {
		text += ": " + g.Problem
	}
	f := c.reportNode(n, CodeNodeGrant, "grant %s: %s", i.Name, text)
	switch g.Cause {
	case rpc.GrantCauseGroup:
		f.setRemedy(RepairNone, "on %s: groupadd --system %s; or name another group: gnt-cluster grants edit", n.Name, i.Group)
	default:
		f.setRemedy(RepairNode, "gnt-cluster verify --repair; if that does not help, the log of rolekey-noded on %s says why", n.Name)
	}
}

// renewalGrace is how late a renewal may be. After a failure, nodes wait for up to a quarter of
// an hour.
const renewalGrace = 20 * time.Minute

// checkGrantExpiry reports a certificate that has expired, or whose renewal is late.
func (c *check) checkGrantExpiry(n *state.Node, g *rpc.GrantReport, renews bool) {
	if g.Ends.IsZero() {
		return
	}
	remedy := "noded tries again by itself; its log on %s says what prevents it"
	window, late := g.Ends.Sub(g.Renews), c.now.Sub(g.Renews)
	switch {
	case !c.now.Before(g.Ends):
		c.reportNode(n, CodeNodeGrant, "grant %s: its certificate expired %s", g.Name, formatTime(g.Ends)).setRemedy(RepairNode, remedy, n.Name)
	case !renews || g.Renews.IsZero() || late < min(renewalGrace, window/4):
	case late < window/2:
		c.addFinding("WARNING", CodeNodeGrant, "node", string(n.Name), "grant "+g.Name+": its certificate should have been renewed "+formatTime(g.Renews)+", and expires "+formatTime(g.Ends)).setRemedy(RepairNode, remedy, n.Name)
	default:
		c.reportNode(n, CodeNodeGrant, "grant %s: its certificate should have been renewed %s, and expires %s", g.Name, formatTime(g.Renews), formatTime(g.Ends)).setRemedy(RepairNode, remedy, n.Name)
	}
}

// How long a reload or a restart may be under way until that is an error. A restart also waits for
// those on the other nodes.
const (
	reloadGrace  = 2 * time.Minute
	restartGrace = time.Hour
)

// reportUnit reports a unit that still uses what it had before.
func (c *check) reportUnit(n *state.Node, u rpc.UnitReport) {
	if u.Manual {
		c.writeLine("  - NOTICE: node " + string(n.Name) + " does not run systemd, so reload this service yourself after each change: " + sanitizeText(u.Unit) + ".")
		return
	}
	action, patience := "reload", reloadGrace
	if u.Restart {
		action, patience = "restart", restartGrace
	}
	text := fmt.Sprintf("unit %s is not %sed since %s, so it uses former files: %s", u.Unit, action, formatTime(u.Since), cmp.Or(u.Problem, "it is due"))
	switch {
	case u.Blocked:
		c.reportNode(n, CodeNodeGrant, "%s", text).
			setRemedy(RepairNone, "start the unit on the other node, or set that node offline; or: gnt-cluster grants allow-restart %s", quoteWord(u.Unit))
	case restarts.IsPending(u) && c.now.Sub(u.Since).Abs() < patience:
		c.addFinding("WARNING", CodeNodeGrant, "node", string(n.Name), text).setRemedy(RepairNone, "the %s is under way; gnt-cluster grants status shows it", action)
	default:
		c.reportNode(n, CodeNodeGrant, "%s", text).
			setRemedy(RepairNode, "on %s: systemctl status %s; noded repeats the %s until it works", n.Name, quoteWord(u.Unit), action)
	}
}
