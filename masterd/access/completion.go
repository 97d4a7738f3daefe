package access

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
)

// maxUsesAtOnce limits the size of a command: it is the number of nodes whose new uses of revoked keys one
// command stores. The next command stores those of further nodes.
const maxUsesAtOnce = 64

// PlanConfirmation returns the command that saves the results of the nodes' replies, such as completed
// revocations, in the replicated state. ok is false if the state is already up to date.
func PlanConfirmation(in Input) (c state.RevocationsConfirm, ok bool) {
	a := newAssessment(in)
	completions := map[cluster.NodeID]state.CompletedRevocations{}
	reportedAccess := map[cluster.NodeID][]remaining.ReportedAccess{}
	for id, n := range in.State.Nodes {
		m := a.examineNode(n)
		completions[id] = m.computeCompletion()
		reportedAccess[id] = m.listReportedAccess()
	}

	if groups, changed := a.groupCompletions(completions); changed {
		c.Cleared = groups
	}
	c.ReportedAccess = a.selectUnstoredReportedAccess(reportedAccess)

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
	uses := in.listNewUses()
	c.Uses = uses[:min(len(uses), maxUsesAtOnce)]
	return c, len(c.Uses)+len(c.Secrets)+len(c.ReportedAccess)+len(c.RootKeys)+len(c.Cleared)+len(c.Locked)+len(c.Erased) > 0
}

// groupCompletions groups the nodes that have completed the same revocations. The parameter all
// holds each node's record of its completed revocations.
//
// The largest group comes first. That group's Nodes field is nil, which means all nodes that are in no
// other group. The second result is true if any node's completion record differs from the saved one.
func (a *assessment) groupCompletions(all map[cluster.NodeID]state.CompletedRevocations) (list []state.ClearedNodes, changed bool) {
	groups := map[string]*state.ClearedNodes{}
	for _, id := range slices.SortedFunc(maps.Keys(a.State.Nodes), state.CompareID) {
		c := all[id]
		changed = changed || !reflect.DeepEqual(c, a.findStoredCompletion(id))

		key := fmt.Sprint(c)
		if groups[key] == nil {
			groups[key] = &state.ClearedNodes{CompletedRevocations: c}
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

func (a *assessment) findStoredCompletion(id cluster.NodeID) state.CompletedRevocations {
	if c, ok := a.stored[id]; ok {
		return c
	}
	return a.defaultCompletion
}

// computeCompletion returns the node's new completion record: the revocations that are complete on the
// node. It combines the saved completion record with the node's latest replies. Later masters will rely
// on the result, so the record advances only if the node has saved its map to disk.
//
// Keys that may still work on the node go into the Except list. If that list would exceed
// state.MaxExceptions, the result is the zero CompletedRevocations, which marks no revocation as complete.
func (m *member) computeCompletion() state.CompletedRevocations {
	c := state.CompletedRevocations{Version: m.cleared.Version, Time: m.cleared.Time}
	if m.heard.Ack.Durable {
		reached := m.reported
		if m.isAckSufficient() {
			reached.Version = m.heard.Ack.Version
		}
		reached = m.roundDownCompletion(reached)
		c.Version = slices.MaxFunc([]cluster.Version{c.Version, reached.Version}, cluster.Version.Compare)
		if m.Clocks.Common.Uncertainty == "" {
			// Advance the time only if the clocks can be trusted. A wrong date could mark future
			// --until expiries as completed.
			c.Time = slices.MaxFunc([]time.Time{c.Time, reached.Time}, time.Time.Compare)
		}
	}

	c.Except = m.listOpenKeys(c)
	if len(c.Except) > state.MaxExceptions {
		return state.CompletedRevocations{}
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

// listOpenKeys returns the exceptions to c, a record of the node's completed revocations. An exception
// is a revoked key that c covers but that may still work on the node. The result is a sorted list of
// fingerprints.
func (m *member) listOpenKeys(c state.CompletedRevocations) (open []string) {
	for _, f := range m.accessPaths {
		if c.Covers(f.record) {
			open = append(open, f.keys...)
		}
	}
	slices.Sort(open)
	return slices.Compact(open)
}

// roundDownCompletion normalizes c, the record of a node's completed revocations. It lowers c.Version to
// the nearest map that revoked or restricted a key, and c.Time to the nearest expiry date (--until).
// Nodes that have completed the same revocations thus get equal records, and a map that revokes nothing
// leaves the records unchanged.
func (a *assessment) roundDownCompletion(c state.CompletedRevocations) (out state.CompletedRevocations) {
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
