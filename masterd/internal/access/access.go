package access

import (
	"context"
	"fmt"
	"time"

	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// Lister gives jobs and verify the list of remaining access. The master implements it. A list that
// it returns is never nil.
type Lister interface {
	// RefreshRemaining asks the nodes first. It does not wait long for silent ones.
	RefreshRemaining(ctx context.Context) remaining.List
	// Remaining uses the reports that the master has, and does no I/O.
	Remaining() remaining.List
	// PreviewRemaining asks the nodes, and returns the list as it would be after a change that
	// all nodes that answer have enforced.
	PreviewRemaining(ctx context.Context, next *state.State) remaining.List
	// DescribeSearch is [DescribeSearch] for the reports that the master has.
	DescribeSearch(people []string) finding.List
}

// Input is all that the list depends on. State and Revocations are replicated, but a new master
// must collect Nodes again, and below remaining.LevelMachines also RootKeys.
// A node that these lack has told the master nothing.
type Input struct {
	State       *state.State
	Revocations state.Revocations // must be State.ListRevocations(), which the caller may cache

	Nodes      map[cluster.NodeID]Node
	RootKeys   map[cluster.NodeID]RootKeys // also of removed nodes
	Unrecorded Unrecorded
	Rotations  []grants.Rotation // of the roots of the services' certificate authorities
	// RootKeyProblems says why the last reply of a machine lacked one of its keys, in its own words.
	RootKeyProblems map[cluster.NodeID]string
	// DemotionHints has the hints with which jobs would refuse those of ListUncopiedDemotions.
	DemotionHints map[cluster.NodeID]string

	Now    time.Time      // by the master's clock
	Clocks clocks.Margins // how the nodes' clocks may differ from it
}

// ListRemaining returns every revoked credential that may still work, except the entries that
// root has dismissed. The result is never nil.
func ListRemaining(in Input) remaining.List {
	a := newAssessment(in)
	out := entries{}
	for _, n := range in.State.Nodes {
		a.examineNode(n).addEntries(out)
	}
	a.addOtherSources(out)
	a.addDisks(out)
	for i := range in.Revocations.Machines {
		a.addRemovedMachine(out, &in.Revocations.Machines[i])
	}
	a.addCopies(out)
	a.addServiceCertificates(out)
	a.addPersonCertificates(out)
	a.visitStaleServices(out.add)
	a.addKnownRoots(out)
	a.addKnownSecrets(out)
	a.addKnownSharedKeys(out)
	a.addForgotten(out)
	a.addReturned(out)
	a.addIgnoredDemotions(out)
	return out.list(a.dismissed)
}

// addForgotten says that the list may be incomplete because the record has reached a limit.
func (a *assessment) addForgotten(out entries) {
	if n := a.Revocations.Forgotten; n > 0 {
		out.add(exposure{
			entryKey:   entryKey{holder: remaining.Forgotten, reason: remaining.Unknown, class: remaining.SSHKey},
			severity:   remaining.Listed,
			credential: remaining.SSHKey,
			revocation: revocation{number: int64(n)},
			detail:     fmt.Sprintf("the record of revocations is full, and has dropped its %d oldest items", n),
			remedies: []finding.Remedy{
				finding.RunInCluster("gnt-cluster admin found").WithCondition("to check the keys in other lines"),
				adviseDismissal("then"),
			},
		})
	}
}
