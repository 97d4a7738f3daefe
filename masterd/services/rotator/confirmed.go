package rotator

import (
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// A report makes a node read the files of all its grants. The Driver therefore records which nodes have
// confirmed their grants to a job, so that later jobs need not ask them. Only the answer to a job can
// create such a confirmation. Any report that shows outstanding work withdraws it, as does a missed poll.

// confirmedState is what a confirmation refers to. The confirmation is void once any field differs.
type confirmedState struct {
	files       filesVersion
	incarnation uint64
	nextIssue   uint64       // changes with each renewal, after which a reload may fail
	instance    cluster.UUID // the noded process
}

// RecordConfirmation records that node id has confirmed its grants, if r, its answer to a job, shows
// nothing outstanding.
func (d *Driver) RecordConfirmation(id cluster.NodeID, r *rpc.GrantsReport) {
	s := d.c.State()
	n := s.Node(id)
	if n == nil || !hasCurrentFiles(s, n, r) {
		return
	}

	instance, _ := d.FindInstance(id)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.confirmations[id] = findConfirmedState(s, n, instance)
}

// HasConfirmed reports whether node n has confirmed to a job that it has the grants and revocation lists
// of the state s, with nothing outstanding, and whether that confirmation still holds.
func (d *Driver) HasConfirmed(s *state.State, n *state.Node) bool {
	instance, isConnected := d.FindInstance(n.UUID)
	current := findConfirmedState(s, n, instance)

	d.mu.Lock()
	defer d.mu.Unlock()
	return isConnected && d.confirmations[n.UUID] == current
}

// WithdrawConfirmation makes the next job ask node id again.
func (d *Driver) WithdrawConfirmation(id cluster.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.confirmations, id)
}

func findConfirmedState(s *state.State, n *state.Node, instance cluster.UUID) confirmedState {
	return confirmedState{findFilesVersion(s, n.UUID), n.Incarnation, n.NextIssue(), instance}
}

// hasCurrentFiles reports whether r shows that node n has exactly the files that s gives it, and that noded
// has no reload or restart left to do. Reloads that only the administrator can do are ignored, as they
// are by jobs.
func hasCurrentFiles(s *state.State, n *state.Node, r *rpc.GrantsReport) bool {
	list := s.GrantsOf(n.UUID)
	isFaulty := func(g rpc.GrantReport) bool {
		return g.Missing || g.Outdated || g.Problem != "" || list.Item(g.Name) == nil
	}

	hasFiles := filesVersion{r.List, r.Trust} == findFilesVersion(s, n.UUID) && r.Problem == "" &&
		len(r.Grants) == len(list.Items) && !slices.ContainsFunc(r.Grants, isFaulty)
	return hasFiles &&
		!slices.ContainsFunc(r.Units, func(u rpc.UnitReport) bool { return !u.Manual }) &&
		!slices.ContainsFunc(r.Services, func(u rpc.ServiceReport) bool { return u.Died })
}
