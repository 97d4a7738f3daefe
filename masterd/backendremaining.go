package masterd

import (
	"context"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/masterd/leader"
	"rolekey/masterd/rapi"
	"rolekey/masterd/state"
)

var (
	_ rapi.RemainingLister = (*Daemon)(nil)
	_ rapi.SearchDescriber = (*Daemon)(nil)
	_ rapi.MapConfirmer    = (*Daemon)(nil)
)

// findLeader returns the master's work, or why this node is not the master.
func (d *Daemon) findLeader() (*leader.Leader, error) {
	m, err := d.running()
	if err != nil {
		return nil, err
	}
	if _, err := m.known(); err != nil {
		return nil, err
	}
	if l := m.office.holder(); l != nil {
		return l, nil
	}
	if err := m.Ready(); err != nil {
		return nil, err
	}
	return nil, errJustElected
}

var errJustElected error = cluster.Errorf(cluster.CodeUnavailable, "this node has just become the master").WithHint("try again")

// RefreshRemaining implements rapi.RemainingLister.
func (d *Daemon) RefreshRemaining(ctx context.Context) (remaining.List, error) {
	l, err := d.findLeader()
	if err != nil {
		return nil, err
	}
	list := l.RefreshRemaining(ctx)
	if _, err := d.findLeader(); err != nil { // another master may have revoked more meanwhile
		return nil, err
	}
	return list, nil
}

// Remaining implements rapi.RemainingLister.
func (d *Daemon) Remaining() (remaining.List, error) {
	l, err := d.findLeader()
	if err != nil {
		return nil, err
	}
	return l.Remaining(), nil
}

// DescribeSearch implements rapi.SearchDescriber.
func (d *Daemon) DescribeSearch() finding.List {
	l, err := d.findLeader()
	if err != nil {
		return finding.List{remaining.DescribeUnchecked("the reports of the nodes, because "+err.Error(), nil)}
	}
	return l.DescribeSearch(nil)
}

// ConfirmMap implements rapi.MapConfirmer.
func (d *Daemon) ConfirmMap(ctx context.Context) ([]state.Unreachable, error) {
	l, err := d.findLeader()
	if err != nil {
		return nil, err
	}
	return l.ConfirmMap(ctx)
}
