package clusterwide

import (
	"context"

	"rolekey/rpc"
	"rolekey/tools/internal/checkreport"
	"rolekey/tools/internal/cli/core"
)

// WarnOfMachine prints what noded check finds on a machine that has just become a node. Only
// then does noded know the cluster's settings. It has refused earlier if a fault was fatal.
func WarnOfMachine(ctx context.Context, a *core.App) {
	node := a.Client.NewNodedClient()
	defer node.Close()
	reply, err := checkreport.Fetch(rpc.CheckRequest{}, func(verb, path string, req, resp any) error { return node.Do(ctx, verb, path, req, resp) })
	if err != nil {
		reply = checkreport.DescribeFailure(err)
	}
	checkreport.Warn(a.Err, reply)
}
