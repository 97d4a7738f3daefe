package masterd

import (
	"context"

	"rolekey/cluster"
	"rolekey/rpc"
)

// DisableLines has a node comment out the lines with revoked keys that Rolekey did not write.
func (c calls) DisableLines(ctx context.Context, node cluster.NodeID, r rpc.DisableLinesRequest) (rpc.DisableLinesReply, error) {
	var reply rpc.DisableLinesReply
	err := c.order(ctx, node, rpc.MethodDisableLines, r, &reply)
	return reply, err
}

// KillLeftovers has a node end what the sessions of revoked keys left running.
func (c calls) KillLeftovers(ctx context.Context, node cluster.NodeID, r rpc.KillLeftoversRequest) (rpc.KillLeftoversReply, error) {
	var reply rpc.KillLeftoversReply
	err := c.order(ctx, node, rpc.MethodKillLeftovers, r, &reply)
	return reply, err
}

// SearchAccess is FetchAccess with a new search for keys. Release 0.3.0 ignores the argument.
func (c calls) SearchAccess(ctx context.Context, node cluster.NodeID) (rpc.AccessReport, error) {
	var reply rpc.AccessReport
	err := c.client.Call(ctx, rpc.Target{Node: node, Daemon: rpc.Noded}, rpc.MethodAccess, rpc.SearchAgain, nil, &reply)
	return reply, err
}

// FetchMachineKeys asks a node to prove which default SSH keys root has.
func (c calls) FetchMachineKeys(ctx context.Context, to rpc.Target) (rpc.MachineKeysReply, error) {
	var reply rpc.MachineKeysReply
	err := c.client.Call(ctx, to, rpc.MethodMachineKeys, "", nil, &reply)
	return reply, err
}
