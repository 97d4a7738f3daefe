package state

import (
	"maps"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
)

// NewUses holds the master's conclusions from some of a node's logins.
type NewUses struct {
	Node cluster.NodeID `json:"node"`

	// Base is the Position of the node's stored record at the time when the master fetched the logins. If
	// the record has moved on since, it may include some of these logins, so NewUses is ignored.
	Base remaining.Position `json:"base,omitzero"`

	remaining.NodeUses
}

// Follows reports whether u can be added to the node's record in r. That requires a new position, so that
// Follows is false once u has been added, whatever positions the node has reported.
func (u NewUses) Follows(r *Revocations) bool {
	return u.Base == r.Uses[u.Node].Position && u.Position != u.Base && u.Position != remaining.Position{}
}

func (d *draft) addUses(list []NewUses) {
	if len(list) == 0 {
		return
	}

	r := &d.Revocations
	all := map[cluster.NodeID]remaining.NodeUses{}
	maps.Copy(all, r.Uses)
	for _, u := range list {
		if u.Follows(r) {
			all[u.Node] = all[u.Node].Extend(u.OmitDismissed(r.Dismissed))
		}
	}
	d.storeUses(all)
}

func (d *draft) dropDismissedUses(ids []string) {
	all := map[cluster.NodeID]remaining.NodeUses{}
	for id, n := range d.Revocations.Uses {
		all[id] = n.OmitDismissed(ids)
	}
	d.storeUses(all)
}

// storeUses replaces d.Revocations.Uses by all. A member keeps its record even without a use, because the
// record's position prevents that a login is counted twice. A removed node keeps it only as long as it has
// a use, and only maxMachines of these are kept.
func (d *draft) storeUses(all map[cluster.NodeID]remaining.NodeUses) {
	var removed []cluster.NodeID
	for _, id := range slices.SortedFunc(maps.Keys(all), CompareID) {
		switch {
		case d.Nodes[id] != nil:
		case len(all[id].Uses) == 0:
			delete(all, id)
		default:
			removed = append(removed, id)
		}
	}

	slices.SortStableFunc(removed, func(a, b cluster.NodeID) int { return findLastUse(all[a]).Compare(findLastUse(all[b])) })
	for _, id := range removed[:max(0, len(removed)-maxMachines)] {
		delete(all, id)
		d.Revocations.Forgotten++
	}

	d.Revocations.Uses = all
	if len(all) == 0 {
		d.Revocations.Uses = nil // use nil, which is what decoding a snapshot yields
	}
}

func findLastUse(n remaining.NodeUses) (last time.Time) {
	for _, u := range n.Uses {
		last = cluster.PickLater(last, u.Last)
	}
	return last
}
