package restarts

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Fault is a problem with a node's grants, which gnt-cluster grants status shows in addition to the
// state of each unit. It contains no text supplied by the node, except for a validated unit name.
type Fault struct {
	Node cluster.Name
	Kind FaultKind
	Name string // name of the affected unit or grant; empty for FaultStray and FaultSilent
}

// FaultKind classifies a Fault.
type FaultKind int

// The kinds of faults.
const (
	FaultUnloaded  FaultKind = iota // the unit's reload or restart has failed, or is blocked
	FaultFilesGone                  // the unit's reload or restart failed after its node lost a grant
	FaultCheck                      // the grant has no unit, and its TLS check shows outdated files
	FaultNoValue                    // nobody has set the grant's secret or file
	FaultFiles                      // the grant's files are missing, outdated or wrong
	FaultStray                      // the node has files of a grant that is not assigned to it
	FaultSilent                     // the node is reachable but does not answer queries about its grants
)

// MayBeTransient reports whether a healthy node can show this fault briefly while it applies a change.
func (f Fault) MayBeTransient() bool {
	return f.Kind == FaultCheck || f.Kind == FaultFiles || f.Kind == FaultStray || f.Kind == FaultSilent
}

// ListFaults returns the faults in a node's report.
func ListFaults(s *state.State, n *state.Node, r *rpc.GrantsReport, now time.Time) (list []Fault) {
	for _, unit := range ListUnits(s.GrantsOf(n.UUID), r) {
		switch loading := JudgeLoading(r, unit); {
		case HasLostFiles(r, unit):
			list = append(list, Fault{n.Name, FaultFilesGone, unit})
		case loading == LoadingFailed || loading == LoadingBlocked:
			list = append(list, Fault{n.Name, FaultUnloaded, unit})
		}
	}

	if !n.HeldGrants.IsZero() {
		// The node's files are frozen since a cluster recovery, so do not compare them. The node's
		// health status already reports this.
		return list
	}

	for _, f := range CompareFiles(s, n, r, now) {
		service := Service{Node: n, Item: f.Item, Report: r}
		switch {
		case f.Item == nil:
			list = append(list, Fault{n.Name, FaultStray, ""})
		case f.Item.LacksValue():
			list = append(list, Fault{n.Name, FaultNoValue, f.Item.Name})
		case s.IsWithheldUntilPromotion(n, f.Item.Name): // the node's health status reports this
		case f.Status != FilesOK:
			list = append(list, Fault{n.Name, FaultFiles, f.Item.Name})
		case f.Item.Unit() == "" && service.JudgeEvidence(s.Grants) == grants.EvidenceFailed:
			list = append(list, Fault{n.Name, FaultCheck, f.Item.Name})
		}
	}
	return slices.Compact(list)
}
