package access

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// PlanConfirmation returns the command that stores what the nodes have confirmed; ok is false if
// the state has that already.
func PlanConfirmation(in Input) (c state.RevocationsConfirm, ok bool) {
	a := newAssessment(in)
	clearances := map[cluster.NodeID]state.Clearance{}
	sightings := map[cluster.NodeID][]remaining.Sighting{}
	for id, n := range in.State.Nodes {
		m := a.examineNode(n)
		clearances[id] = m.computeClearance()
		sightings[id] = m.listSightings()
	}

	if groups, changed := a.groupClearances(clearances); changed {
		c.Cleared = groups
	}
	c.Sightings = a.selectUnstoredSightings(sightings)

	for _, d := range in.Revocations.Disks {
		generation := min(in.Nodes[d.Node].Generation, in.State.Lock.Generation)
		switch {
		case a.isErased(d):
			c.Erased = append(c.Erased, d)
		case generation > d.Generation:
			d.Generation = generation
			c.Locked = append(c.Locked, d)
		}
	}

	c.RootKeys = SelectUnstored(in.State, in.RootKeys)
	c.Secrets = in.listEndedSecretUses()
	return c, len(c.Secrets)+len(c.Sightings)+len(c.RootKeys)+len(c.Cleared)+len(c.Locked)+len(c.Erased) > 0
}

// groupClearances groups the members by their clearance, and reports whether any differs from the
// stored one. The largest group is the default, and names no nodes.
func (a *assessment) groupClearances(all map[cluster.NodeID]state.Clearance) (list []state.ClearedNodes, changed bool) {
	groups := map[string]*state.ClearedNodes{}
	for _, id := range slices.SortedFunc(maps.Keys(a.State.Nodes), state.CompareID) {
		c := all[id]
		changed = changed || !reflect.DeepEqual(c, a.findStoredClearance(id))
		key := fmt.Sprint(c)
		if groups[key] == nil {
			groups[key] = &state.ClearedNodes{Clearance: c}
		}
		groups[key].Nodes = append(groups[key].Nodes, id)
	}
	for _, key := range slices.Sorted(maps.Keys(groups)) {
		list = append(list, *groups[key])
	}
	slices.SortStableFunc(list, func(x, y state.ClearedNodes) int { return cmp.Compare(len(y.Nodes), len(x.Nodes)) })
	list[0].Nodes = nil
	return list, changed
}

func (a *assessment) findStoredClearance(id cluster.NodeID) state.Clearance {
	if c, ok := a.stored[id]; ok {
		return c
	}
	return a.defaultClearance
}

// computeClearance returns what the node has completed, earlier or by its report. A clearance outlasts
// the master, so it advances only if the node has saved its map. Keys that still have an exposure
// become exceptions; with too many of them, the node has completed nothing.
func (m *member) computeClearance() state.Clearance {
	c := state.Clearance{Version: m.cleared.Version, Time: m.cleared.Time}
	if m.heard.Ack.Durable {
		reached := m.reported
		if m.isAckSufficient() {
			reached.Version = m.heard.Ack.Version
		}
		reached = m.roundDownClearance(reached)
		c.Version = slices.MaxFunc([]cluster.Version{c.Version, reached.Version}, cluster.Version.Compare)
		if m.Clocks.Common.Doubt == "" { // a wrong date would cover ends that are yet to come
			c.Time = slices.MaxFunc([]time.Time{c.Time, reached.Time}, time.Time.Compare)
		}
	}
	c.Except = m.listOpenKeys(c)
	if len(c.Except) > state.MaxExceptions {
		return state.Clearance{}
	}
	return c
}

// isAckSufficient reports whether the node's acknowledgement completes its revocations without a
// report. It does unless an SSH key is revoked or has a narrower --from.
func (m *member) isAckSufficient() bool {
	isSSHKey := func(k *state.RevokedKey) bool { return k.Credential == remaining.SSHKey }
	return m.heard.Enforces && len(m.narrowed) == 0 && !slices.ContainsFunc(m.pending, isSSHKey)
}

// listOpenKeys returns the sorted fingerprints of the keys that c would cover although they have
// an exposure.
func (m *member) listOpenKeys(c state.Clearance) (open []string) {
	for _, f := range m.exposures {
		if c.Covers(f.record) {
			open = append(open, f.keys...)
		}
	}
	slices.Sort(open)
	return slices.Compact(open)
}

// roundDownClearance lowers a clearance to the newest revocation that it covers. So nodes that have
// completed the same revocations have equal clearances, and a map that revokes nothing changes none.
func (a *assessment) roundDownClearance(c state.Clearance) (out state.Clearance) {
	for _, end := range a.ends {
		isLatestCovered := !end.After(c.Time) && end.After(out.Time)
		if isLatestCovered {
			out.Time = end
		}
	}
	i, found := slices.BinarySearchFunc(a.versions, c.Version, cluster.Version.Compare)
	if found {
		out.Version = c.Version
	} else if i > 0 {
		out.Version = a.versions[i-1]
	}
	return out
}
