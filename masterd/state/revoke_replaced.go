package state

import (
	"maps"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
)

// A node keeps its UUID when it is added again. If it joins without any of its recorded addresses, it
// is assumed to be on different hardware. The former machine may still be running, and receives no more
// maps, so it is recorded as a removed machine (from feature level remaining.LevelReplaced on). The
// former machine's records get an ID of their own, because the records under the UUID continue to
// describe the node.

// listReplaced returns those nodes of the given earlier state that have since been added again on a
// different machine. Such a node has a higher incarnation and none of its old addresses.
func (d *draft) listReplaced(before *State) []*Node {
	if d.FeatureLevel < remaining.LevelReplaced {
		return nil
	}

	return before.selectNodesByID(func(old *Node) bool {
		n := d.Nodes[old.UUID]
		return n != nil && n.Incarnation > old.Incarnation && !sharesAddress(old.Addresses, n.Addresses)
	})
}

// recordReplaced records the former machine of a node that was added again on different hardware. The
// former machine gets an ID of its own, and the records about that machine move from the node's UUID to
// the new ID. The parameters old and before are the node and the state as they were before the
// change.
func (d *draft) recordReplaced(old *Node, before *State) {
	r := &d.Revocations
	id := remaining.DeriveMachineID(old.UUID, old.Incarnation)
	if m := r.recordMachine(old, before, d.State); m != nil {
		m.Node = id
	}

	if len(r.Nodes) > 0 {
		r.Nodes = append(slices.Clip(r.Nodes), id)
		r.inheritPlaces(id, []RemovedMachine{{Node: old.UUID}})
	}

	r.ReportedAccess = moveRecord(r.ReportedAccess, old.UUID, id)
	r.RootKeys = moveRecord(r.RootKeys, old.UUID, id)
	if i := slices.IndexFunc(r.Disks, func(k Disk) bool { return k.Node == old.UUID }); i >= 0 {
		r.Disks = slices.Clone(r.Disks)
		r.Disks[i].Node = id
	}

	// Do not copy WasScoped to the tombstone, because the node that was added again keeps that flag.
	d.addTombstone(&Node{UUID: id, Incarnation: old.Incarnation, Name: old.Name, Identity: old.Identity, Addresses: old.Addresses})
}

// moveRecord returns the records with the entry for the first ID, if any, moved to the second ID. It
// does not modify the original map.
func moveRecord[T any](records map[cluster.NodeID]T, from, to cluster.NodeID) map[cluster.NodeID]T {
	record, ok := records[from]
	if !ok {
		return records
	}

	records = maps.Clone(records)
	delete(records, from)
	records[to] = record
	return records
}
