package state

import (
	"maps"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/remaining"
)

// replaceSightings replaces the records of some machines. An empty list deletes a record.
func (r *Revocations) replaceSightings(changed map[cluster.NodeID][]remaining.Sighting) {
	if len(changed) == 0 {
		return
	}

	all := map[cluster.NodeID][]remaining.Sighting{}
	maps.Copy(all, r.Sightings)
	for id, list := range changed {
		all[id] = list[:min(len(list), remaining.MaxSightings)]
		if len(list) == 0 {
			delete(all, id)
		}
	}

	r.Sightings = all
	if len(all) == 0 {
		r.Sightings = nil // as after decoding
	}
}

// inheritSightings gives a node that joins the sightings of the removed machines that it was, unless
// root has dismissed them.
func (r *Revocations) inheritSightings(node cluster.NodeID, former []RemovedMachine) {
	for _, m := range former {
		if slices.Contains(r.Dismissed, remaining.IdentifyMachine(m.Node)) {
			r.replaceSightings(map[cluster.NodeID][]remaining.Sighting{m.Node: nil})
		} else if m.Node != node {
			r.replaceSightings(map[cluster.NodeID][]remaining.Sighting{
				node:   slices.Concat(r.Sightings[node], r.Sightings[m.Node]),
				m.Node: nil,
			})
		}
	}
}
