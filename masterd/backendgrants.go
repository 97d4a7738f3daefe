package masterd

import (
	"context"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/rapi"
	"rolekey/rpc"
)

var (
	_ rapi.GrantsReporter = (*Daemon)(nil)
	_ rapi.RotationLister = (*Daemon)(nil)
)

// GrantsReport implements rapi.GrantsReporter. The node answers at once.
func (d *Daemon) GrantsReport(ctx context.Context, node cluster.NodeID) (rpc.GrantsReport, error) {
	m, err := d.running()
	if err != nil {
		return rpc.GrantsReport{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	report, err := calls{m}.GrantsSettle(ctx, node, rpc.GrantsSettleRequest{Check: m.node.State().GrantsOf(node).HasCheck()})
	if l, notMaster := d.findLeader(); err == nil && notMaster == nil {
		l.NoteServices(node, &report)
	}
	return report, err
}

// RefreshRotations implements rapi.RotationLister.
func (d *Daemon) RefreshRotations(ctx context.Context) ([]grants.Rotation, error) {
	l, err := d.findLeader()
	if err != nil {
		return nil, err
	}
	return l.RefreshRotations(ctx), nil
}
