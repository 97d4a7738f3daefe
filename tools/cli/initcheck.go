package cli

import (
	"context"

	"rolekey/rpc"
	"rolekey/tools/internal/checkreport"
)

// warnOfMachine prints what noded check finds on a machine that has just become a node. Only
// then does noded know the cluster's settings. It has refused earlier if a fault was fatal.
func (a *app) warnOfMachine(ctx context.Context) {
	node := a.client.NewNodedClient()
	defer node.Close()
	reply, err := checkreport.Fetch(rpc.CheckRequest{}, func(verb, path string, req, resp any) error { return node.Do(ctx, verb, path, req, resp) })
	if err != nil {
		reply = checkreport.DescribeFailure(err)
	}
	checkreport.Warn(a.err, reply)
}
