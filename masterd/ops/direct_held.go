package ops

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

// A cluster recovery may be unable to determine a node's grants. The node is then "held": it keeps its
// grant files unchanged until the administrator runs "gnt-cluster grants confirm". The state does not
// record which files the node has, and they may include the only copy of a newer secret. The functions
// in this file therefore query held nodes to find out what a change would do.

// AskNode fetches a node's report on the grants that are installed on it.
type AskNode func(cluster.NodeID) (rpc.GrantsReport, error)

// MaxAsked is the maximum number of nodes that are queried concurrently.
const MaxAsked = 64

// heldPlan describes what changes when the administrator confirms a held node, which has kept its grant
// files since a recovery.
type heldPlan struct {
	wire.GrantsNodePlan
	losses []string // descriptions of the changes that cannot be undone
}

// planForNodes is like compareGrants, but also handles held nodes. A held node keeps its files from
// before a cluster recovery until the administrator confirms the node. planForNodes queries such nodes
// and compares against their actual files.
//
// If explain is true, each node that stays held gets a warning that describes what a confirmation
// would do.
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

// describeUnheardLosses considers the nodes that have been out of contact since a cluster recovery. It
// returns a warning for each such node whose grants change. When the node comes back, it overwrites its
// files without waiting for the administrator's confirmation.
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
	text := fmt.Sprintf("since a recovery %s keeps what it has until you confirm its grants. If they are right: gnt-cluster grants confirm %s", p.Node, p.Node)
	if len(p.losses) > 0 {
		text += ". Then " + strings.Join(p.losses, "; ")
	}
	return text
}

// planHeld asks node n which grants it has installed, and compares them with the given list of intended
// grants. If the query fails, all grants are reported as changed.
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

// maxHeldGrants is the maximum number of grants that are read from one node's report. It bounds the
// size of a plan.
const maxHeldGrants = 4096

// planRemoval records in p that the node will delete its files of the named grant, unless there is a
// replacement. The parameter item is the replacement, or nil. A replacement is ignored if its
// secret or file has not been set.
func (p *heldPlan) planRemoval(name string, item *grants.Item) {
	if item == nil || item.LacksValue() {
		p.Removed = append(p.Removed, name)
		p.losses = append(p.losses, fmt.Sprintf("%s deletes the files of grant %s, which may be the only copy", p.Node, name))
	}
}

// planChange compares a node's report of an installed grant with the grant's new definition. It records
// in p whether the files change, and whether a secret or file is overwritten. If the node does not
// know which secret or file it has, the content is assumed to differ.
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
