package directops

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// After a recovery, the state does not know what a held node has. It may have the only copy of a
// newer secret. So plans ask these nodes.

// AskNode returns what the services of a node have.
type AskNode func(cluster.NodeID) (rpc.GrantsReport, error)

// MaxAsked is how many nodes are asked at the same time.
const MaxAsked = 64

// heldPlan says what changes on a held node when root confirms it.
type heldPlan struct {
	wire.GrantsNodePlan
	losses []string // what cannot be undone
}

// planForNodes is compareGrants with the real files of the nodes that are held before the change.
// If explain is set, it warns of what confirming the nodes that stay held would do.
func planForNodes(ask AskNode, before, after *state.State, explain bool) wire.GrantsPlan {
	plan := compareGrants(before, after)
	held := slices.DeleteFunc(before.SortedNodes(), func(n *state.Node) bool { return n.HeldGrants.IsZero() || !before.HasUnknownFiles(n) })
	plan.Nodes = slices.DeleteFunc(plan.Nodes, func(p wire.GrantsNodePlan) bool {
		return slices.ContainsFunc(held, func(n *state.Node) bool { return string(n.Name) == p.Node })
	})
	staysHeld := func(n *state.Node) bool { return !after.Node(n.UUID).HeldGrants.IsZero() }
	held = slices.DeleteFunc(held, func(n *state.Node) bool { return staysHeld(n) && !explain })
	found := task.Map(held, MaxAsked, func(n *state.Node) heldPlan { return planHeld(ask, n, after.GrantsOf(n.UUID)) })
	for i, p := range found {
		switch {
		case staysHeld(held[i]):
			plan.Warnings = append(plan.Warnings, p.describeWaiting())
		case len(p.Added)+len(p.Changed)+len(p.Removed)+len(p.losses) > 0:
			plan.Nodes = append(plan.Nodes, p.GrantsNodePlan)
			plan.Losses = append(plan.Losses, p.losses...)
		}
	}
	plan.Losses = append(plan.Losses, describeUnheardLosses(before, after)...)
	plan.Warnings = append(plan.Warnings, plan.Losses...)
	slices.SortFunc(plan.Nodes, func(x, y wire.GrantsNodePlan) int { return strings.Compare(x.Node, y.Node) })
	return plan
}

// describeUnheardLosses names the unheard nodes whose grants change. They will not be held.
func describeUnheardLosses(before, after *state.State) (losses []string) {
	for _, n := range before.ListLosingFiles(after) {
		if n.HeldGrants.IsZero() {
			losses = append(losses,
				fmt.Sprintf("%s has not been heard since the recovery: when it is back, "+
					"it overwrites newer secrets and files, and deletes those of other grants", n.Name))
		}
	}
	return losses
}

func (p *heldPlan) describeWaiting() string {
	text := fmt.Sprintf("since a recovery %s keeps what it has, and follows only after gnt-cluster grants confirm %s", p.Node, p.Node)
	if len(p.losses) > 0 {
		text += ". Then " + strings.Join(p.losses, "; ")
	}
	return text
}

// planHeld asks a node what it has, and compares that with a list.
func planHeld(ask AskNode, n *state.Node, gets *grants.List) heldPlan {
	if report, err := ask(n.UUID); err == nil {
		return compareHeld(n.Name, &report, gets)
	}
	p := newHeldPlan(n.Name)
	for _, item := range gets.Items {
		p.Changed = append(p.Changed, item.Name)
	}
	p.losses = []string{
		fmt.Sprintf("%s does not say what it has: when it is back, "+
			"it overwrites newer secrets and files, and deletes those of other grants", n.Name),
	}
	return p
}

func newHeldPlan(node cluster.Name) heldPlan {
	return heldPlan{GrantsNodePlan: wire.GrantsNodePlan{Node: string(node), Added: []string{}, Changed: []string{}, Removed: []string{}}}
}

func compareHeld(node cluster.Name, report *rpc.GrantsReport, gets *grants.List) heldPlan {
	p := newHeldPlan(node)
	has := map[string]*rpc.GrantReport{}
	for i, g := range report.Grants {
		if !g.Missing && grants.CheckName(g.Name) == nil && has[g.Name] == nil && len(has) < maxHeldGrants {
			has[g.Name] = &report.Grants[i]
			p.planRemoval(g.Name, gets.Item(g.Name))
		}
	}
	for _, item := range gets.Items {
		switch g := has[item.Name]; {
		case g == nil:
			p.Added = append(p.Added, item.Name)
		case report.List != gets.Digest() && !item.LacksValue():
			p.planChange(g, item)
		}
	}
	return p
}

// maxHeldGrants bounds what the report of one node adds to a plan.
const maxHeldGrants = 4096

// planRemoval adds the deletion of files that the node has, unless item replaces them.
func (p *heldPlan) planRemoval(name string, item *grants.Item) {
	if item == nil || item.LacksValue() {
		p.Removed = append(p.Removed, name)
		p.losses = append(p.losses, fmt.Sprintf("%s deletes the files of grant %s, which may be the only copy", p.Node, name))
	}
}

// planChange compares one grant that the node has and keeps. Earlier releases do not report
// values, so theirs count as different.
func (p *heldPlan) planChange(has *rpc.GrantReport, item *grants.Item) {
	if item.Authority() == "" && has.Value == item.Value {
		return
	}
	p.Changed = append(p.Changed, item.Name)
	if item.Authority() == "" || !has.Value.IsZero() {
		p.losses = append(p.losses,
			fmt.Sprintf("%s overwrites the secret or file of grant %s, "+
				"which may be newer than the cluster's, and the only copy", p.Node, item.Name))
	}
}
