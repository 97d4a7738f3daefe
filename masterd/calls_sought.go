package masterd

import (
	"context"

	"rolekey/cluster"
	"rolekey/rpc"
)

// SeekInReport implements leader.Nodes.
func (c calls) SeekInReport(ctx context.Context, node cluster.NodeID, r rpc.AccessSoughtRequest) (rpc.AccessReport, error) {
	return fetchReply[rpc.AccessReport](ctx, c, rpc.Target{Node: node, Daemon: rpc.Noded}, rpc.MethodAccessSought, "", r)
}

// SeekInRootKeys implements leader.Nodes.
func (c calls) SeekInRootKeys(ctx context.Context, node cluster.NodeID, keys rpc.SoughtKeys) (rpc.RootKeysReply, error) {
	return fetchReply[rpc.RootKeysReply](ctx, c, rpc.Target{Node: node, Daemon: rpc.Noded}, rpc.MethodRootKeysSought, "", keys)
}
