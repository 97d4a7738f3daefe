package state

import (
	"maps"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
)

// replaceSightings replaces the recorded reports of remaining access for the machines in changed. An
// empty list deletes the machine's record.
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
		r.Sightings = nil // use nil, which is what decoding a snapshot yields
	}
}

// inheritSightings is called when a removed machine joins again as the given node. The parameter
// former lists the machine's earlier identities. The machine's stored reports of revoked access
// that may still work are transferred to the node. If the administrator has dismissed the machine
// from the list of remaining access, the reports are deleted instead.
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
