package access

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/lists"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
)

// This file turns the uses of revoked keys into entries and gaps. Unlike other entries, these describe the
// past, so no report ends them, and they play no part in a node's completion record.

// listNewUses returns the conclusions from the nodes' logins that the state does not have yet.
func (in Input) listNewUses() (list []state.NewUses) {
	for _, n := range in.Nodes {
		u := n.Logins.NewUses
		if u.IsEmpty() || !u.Follows(&in.Revocations) {
			continue
		}

		// The state keeps the record of a removed node only as long as it has a use.
		if in.State.Node(u.Node) != nil || len(u.OmitDismissed(in.Revocations.Dismissed).Uses) > 0 {
			list = append(list, u)
		}
	}
	slices.SortFunc(list, func(a, b state.NewUses) int { return state.CompareID(a.Node, b.Node) })
	return list
}

// collectUses returns the stored and the new uses of each node, under the node's present name.
func (in Input) collectUses() map[cluster.NodeID]remaining.NodeUses {
	all := map[cluster.NodeID]remaining.NodeUses{}
	maps.Copy(all, in.Revocations.Uses)
	for _, u := range in.listNewUses() {
		all[u.Node] = all[u.Node].Extend(u.OmitDismissed(in.Revocations.Dismissed))
	}

	for id, uses := range all {
		if n := in.State.Node(id); n != nil {
			uses.Name = n.Name
			all[id] = uses
		}
	}
	return all
}

// listUseEntries returns an entry for each holder and node with a use that has not been dismissed.
func (in Input) listUseEntries() (list remaining.List) {
	for id, n := range in.collectUses() {
		for _, u := range n.Uses {
			f := accessPath{
				entryKey:   entryKey{holder: u.Holder, node: id, reason: remaining.UsedAfterRevocation, class: remaining.SSHKey},
				name:       n.Name,
				severity:   remaining.Waiting,
				credential: remaining.SSHKey,
				keys:       u.Keys,
				detail:     describeLogins(u.Logins),
				remedies:   in.adviseOnUse(id, n.Name, u.First),
				parts:      []string{u.LastID},
			}

			// The entry may merge a stored use with newer logins. Its dismissal must cover both.
			for _, stored := range in.Revocations.Uses[id].Uses {
				if stored.ID == u.ID {
					f.parts = lists.AppendNew(f.parts, stored.LastID)
				}
			}

			e := mergeAccessPaths(u.ID, []accessPath{f})
			e.Logins = &u.Logins
			list = append(list, e)
		}
	}
	return list
}

func describeLogins(l remaining.Logins) string {
	text := "1 login at " + clocks.FormatTime(l.First)
	if l.Count > 1 {
		text = fmt.Sprintf("%d logins between %s and %s", l.Count, clocks.FormatTime(l.First), clocks.FormatTime(l.Last))
	}

	var from []string
	for _, a := range l.From {
		from = append(from, a.String())
	}
	if len(from) > 0 {
		text += " from " + strings.Join(from, ", ")
	}
	return text
}

func (in Input) adviseOnUse(node cluster.NodeID, name cluster.Name, first time.Time) (list []finding.Remedy) {
	if in.State.Node(node) != nil {
		command := fmt.Sprintf("gnt-cluster audit --node %s --since %s", name, first.Add(-time.Hour).UTC().Format(time.RFC3339))
		list = append(list, finding.RunInCluster(command).WithCondition("to see what the node has logged"))
	}
	return append(list,
		finding.GiveAdvice("follow docs/runbooks.rst#runbook-somebody-left-with-a-key"),
		adviseDismissal("then"))
}

// noteUndecidedOf is like noteUndecided and noteUnseen, for the logins whose key may be one of the given revoked keys.
func (a *assessment) noteUndecidedOf(all gaps, keys []*state.RevokedKey) {
	matters := func(h remaining.Holder) bool {
		return slices.ContainsFunc(keys, func(k *state.RevokedKey) bool { return a.findUseHolder(k) == h || h == remaining.FurtherKeys })
	}
	a.noteUndecided(all, matters)
	a.noteUnseen(all, matters)
}

// notePastLogins records all that is not known about past logins. That may concern revocations that have
// ended.
func (a *assessment) notePastLogins(all gaps) {
	everybody := func(remaining.Holder) bool { return true }
	a.noteUndecided(all, everybody)
	a.noteUnseen(all, everybody)
	if len(a.Revocations.Ended) == 0 {
		return
	}

	for _, n := range a.State.SortedNodes() {
		for _, c := range cmp.Or(a.Nodes[n.UUID].Report, &Report{}).Logins.Unchecked {
			if c.Kind == fault.UncheckedLogins {
				all.notePlace(gapLogins, gapPlace{node: n.Name, reason: c.Reason})
			}
		}
	}
}

// noteUndecided records as not checked the nodes with a recent login that could not be dated, and for whose
// holder matters returns true.
func (a *assessment) noteUndecided(all gaps, matters func(remaining.Holder) bool) {
	uses := a.collectUses()
	for _, id := range slices.SortedFunc(maps.Keys(uses), state.CompareID) {
		if a.State.Node(id) == nil {
			continue // a removed machine has a gap of its own
		}

		for _, u := range uses[id].Undecided {
			if a.Now.Sub(u.Judged).Abs() < remaining.UndecidedLifetime && matters(u.Holder) {
				reason := "a login that the master examined at " + clocks.FormatTime(u.Judged) + " may have followed a revocation"
				all.notePlace(gapUndated, gapPlace{node: uses[id].Name, reason: reason})
			}
		}
	}
}
