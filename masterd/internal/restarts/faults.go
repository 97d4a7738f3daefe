package restarts

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Fault is a failure that gnt-cluster grants status shows beside the evidence of the units. It has no
// text from a node, except for a valid name of a unit.
type Fault struct {
	Node cluster.Name
	Kind FaultKind
	Name string // of the unit or the grant; empty for FaultStray and FaultSilent
}

// FaultKind classifies a Fault.
type FaultKind int

// The kinds of faults.
const (
	FaultUnloaded  FaultKind = iota // the unit's reload or restart has failed, or is blocked
	FaultFilesGone                  // the unit's reload or restart has failed after the loss of a grant
	FaultCheck                      // the grant has no unit, and its check shows former files
	FaultNoValue                    // nobody has set the grant's secret or file
	FaultFiles                      // the grant's files are missing, outdated or wrong
	FaultStray                      // the node has files of a grant that it does not get
	FaultSilent                     // the node answers other calls, but not the one about its grants
)

// MayBeTransient reports whether a healthy node can show the fault while it follows a change.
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

	if !n.HeldGrants.IsZero() { // The node's health says that it keeps its files since a recovery.
		return list
	}

	for _, f := range CompareFiles(s, n, r, now) {
		service := Service{Node: n, Item: f.Item, Report: r}
		switch {
		case f.Item == nil:
			list = append(list, Fault{n.Name, FaultStray, ""})
		case f.Item.LacksValue():
			list = append(list, Fault{n.Name, FaultNoValue, f.Item.Name})
		case f.Status != FilesOK:
			list = append(list, Fault{n.Name, FaultFiles, f.Item.Name})
		case f.Item.Unit() == "" && service.JudgeEvidence(s.Grants) == grants.EvidenceFailed:
			list = append(list, Fault{n.Name, FaultCheck, f.Item.Name})
		}
	}
	return slices.Compact(list)
}
