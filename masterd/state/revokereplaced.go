package state

import (
	"maps"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/remaining"
)

// A node keeps its UUID when it is added again. If it joins without any of its recorded addresses, it
// is taken to be on other hardware. The former machine may still run, and gets no more maps, so it is
// recorded as a removed machine. Its records get an ID of their own, because those with the UUID go on
// to describe the node.

// listReplaced returns the nodes of an earlier state whose machines the draft has replaced.
func (d *draft) listReplaced(before *State) []*Node {
	if d.FeatureLevel < remaining.LevelReplaced {
		return nil
	}

	return before.sortedIDs(func(old *Node) bool {
		n := d.Nodes[old.UUID]
		return n != nil && n.Incarnation > old.Incarnation && !sharesAddress(old.Addresses, n.Addresses)
	})
}

// recordReplaced records the former machine of a node, and moves to it all that the state knows about that
// machine. old is the node in the earlier state.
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

	r.Sightings = moveRecord(r.Sightings, old.UUID, id)
	r.RootKeys = moveRecord(r.RootKeys, old.UUID, id)
	if i := slices.IndexFunc(r.Disks, func(k Disk) bool { return k.Node == old.UUID }); i >= 0 {
		r.Disks = slices.Clone(r.Disks)
		r.Disks[i].Node = id
	}

	// The tombstone has no scope mark, because the node keeps that.
	d.addTombstone(&Node{UUID: id, Incarnation: old.Incarnation, Name: old.Name, Identity: old.Identity})
}

// moveRecord returns the records with that of one machine under another ID. It does not modify the map.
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
