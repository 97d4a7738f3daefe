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
