package state

import (
	"maps"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
)

// replaceReportedAccess replaces the recorded reports of remaining access for the machines in changed. An
// empty list deletes the machine's record.
func (r *Revocations) replaceReportedAccess(changed map[cluster.NodeID][]remaining.ReportedAccess) {
	if len(changed) == 0 {
		return
	}

	all := map[cluster.NodeID][]remaining.ReportedAccess{}
	maps.Copy(all, r.ReportedAccess)
	for id, list := range changed {
		all[id] = list[:min(len(list), remaining.MaxReportedAccess)]
		if len(list) == 0 {
			delete(all, id)
		}
	}

	r.ReportedAccess = all
	if len(all) == 0 {
		r.ReportedAccess = nil // use nil, which is what decoding a snapshot yields
	}
}

// inheritReportedAccess is called when a removed machine joins again as the given node. The parameter
// former lists the machine's earlier identities. The machine's stored reports of revoked access
// that may still work are transferred to the node. If the administrator has dismissed the machine
// from the list of remaining access, the reports are deleted instead.
func (r *Revocations) inheritReportedAccess(node cluster.NodeID, former []RemovedMachine) {
	for _, m := range former {
		if slices.Contains(r.Dismissed, remaining.IdentifyMachine(m.Node)) {
			r.replaceReportedAccess(map[cluster.NodeID][]remaining.ReportedAccess{m.Node: nil})
		} else if m.Node != node {
			r.replaceReportedAccess(map[cluster.NodeID][]remaining.ReportedAccess{
				node:   slices.Concat(r.ReportedAccess[node], r.ReportedAccess[m.Node]),
				m.Node: nil,
			})
		}
	}
}
