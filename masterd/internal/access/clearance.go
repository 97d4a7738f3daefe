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

// PlanConfirmation returns the command that saves the results of the nodes' replies, such as completed
// revocations, in the replicated state. ok is false if the state is already up to date.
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

// groupClearances groups the nodes that have completed the same revocations (have equal clearances in
// all). The largest group comes first and has a nil Nodes list, which makes it the default. changed is
// true if any node's clearance differs from the one in the state.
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

// computeClearance returns the node's new clearance: the revocations that it has completed, according
// to the state or its latest replies. A clearance survives a change of master, so it advances only if
// the node has saved its map to disk.
//
// Keys that may still work on the node go into the Except list. If there are more than
// state.MaxExceptions of them, the result is the zero Clearance, which covers nothing.
func (m *member) computeClearance() state.Clearance {
	c := state.Clearance{Version: m.cleared.Version, Time: m.cleared.Time}
	if m.heard.Ack.Durable {
		reached := m.reported
		if m.isAckSufficient() {
			reached.Version = m.heard.Ack.Version
		}
		reached = m.roundDownClearance(reached)
		c.Version = slices.MaxFunc([]cluster.Version{c.Version, reached.Version}, cluster.Version.Compare)
		if m.Clocks.Common.Doubt == "" {
			// Advance the time only if the clocks can be trusted. A wrong date could mark future
			// --until expiries as completed.
			c.Time = slices.MaxFunc([]time.Time{c.Time, reached.Time}, time.Time.Compare)
		}
	}

	c.Except = m.listOpenKeys(c)
	if len(c.Except) > state.MaxExceptions {
		return state.Clearance{}
	}
	return c
}

// isAckSufficient reports whether the node's acknowledgement of the map is enough to complete its
// pending revocations, without an access report. A report is needed if an SSH key was revoked or got a
// narrower --from.
func (m *member) isAckSufficient() bool {
	isSSHKey := func(k *state.RevokedKey) bool { return k.Credential == remaining.SSHKey }
	return m.heard.Enforces && len(m.narrowed) == 0 && !slices.ContainsFunc(m.pending, isSSHKey)
}

// listOpenKeys returns the sorted fingerprints of the revoked keys that may still work on the node,
// although c would mark their revocation as completed.
func (m *member) listOpenKeys(c state.Clearance) (open []string) {
	for _, f := range m.exposures {
		if c.Covers(f.record) {
			open = append(open, f.keys...)
		}
	}
	slices.Sort(open)
	return slices.Compact(open)
}

// roundDownClearance lowers c.Version and c.Time to those of the newest revocations that c covers. As a
// result, nodes that have completed the same revocations get equal values, and a map that revokes
// nothing does not change these values.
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
