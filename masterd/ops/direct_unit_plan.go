package ops

import (
	"maps"
	"slices"

	"rolekey/internal/grants"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// planUnits returns the systemd units that are affected by the change between two states: first the
// units to reload, and then the units to restart.
func planUnits(s, next *state.State) (plan []wire.GrantsUnitPlan) {
	// nodes[restart][unit] lists the nodes on which the unit is restarted (true) or reloaded (false).
	nodes := map[bool]map[string][]string{false: {}, true: {}}
	for _, n := range next.SortedNodes() {
		for _, i := range listTouchedItems(s, next, n) {
			if units := nodes[i.Restart != ""]; i.Unit() != "" && n.HeldGrants.IsZero() {
				units[i.Unit()] = append(units[i.Unit()], string(n.Name))
			}
		}
	}

	for _, restart := range []bool{false, true} {
		for _, unit := range slices.Sorted(maps.Keys(nodes[restart])) {
			plan = append(plan, wire.GrantsUnitPlan{Unit: unit, Restart: restart, Nodes: slices.Compact(nodes[restart][unit])})
		}
	}
	return plan
}

// listTouchedItems compares two states, and returns the grants of node n whose units must be reloaded
// or restarted. Removed files, a changed file group and a new certificate revocation list trigger only
// reloads, not restarts.
func listTouchedItems(s, next *state.State, n *state.Node) (items []*grants.Item) {
	had := s.GrantsOf(n.UUID)
	gets := next.GrantsOf(n.UUID)
	lost := map[string]*grants.Item{}
	for _, i := range had.Items {
		lost[i.Name] = i
	}

	hasNewList := func(name string) bool { return s.Grants.Authority(name).Number != next.Grants.Authority(name).Number }
	for _, i := range gets.Items {
		if i.LacksValue() {
			continue
		}
		was := lost[i.Name]
		delete(lost, i.Name)
		if was == nil || was.Reload != i.Reload || was.Restart != i.Restart || !i.HasSameContent(gets, was, had) ||
			(i.Reload != "" && (was.Group != i.Group || slices.ContainsFunc(i.ListAuthorities(), hasNewList))) {
			items = append(items, i)
		}
	}

	for _, i := range lost {
		if i.Reload != "" && !i.LacksValue() {
			items = append(items, i)
		}
	}
	return items
}
