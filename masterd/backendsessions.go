package masterd

import (
	"context"

	"rolekey/cluster"
	"rolekey/masterd/rapi"
	"rolekey/rpc"
)

var _ rapi.LoginsReporter = (*Daemon)(nil)

// FetchLogins implements rapi.LoginsReporter.
func (d *Daemon) FetchLogins(ctx context.Context, node cluster.NodeID) (rpc.LoginsReport, error) {
	m, err := d.running()
	if err != nil {
		return rpc.LoginsReport{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	report, err := calls{m}.FetchAccess(ctx, node)
	return report.Logins, err
}
