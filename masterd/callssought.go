package masterd

import (
	"context"

	"rolekey/cluster"
	"rolekey/masterd/leader"
	"rolekey/rpc"
)

var _ leader.KeySeeker = calls{}

// SeekInReport implements leader.KeySeeker.
func (c calls) SeekInReport(ctx context.Context, node cluster.NodeID, r rpc.AccessSoughtRequest) (rpc.AccessReport, error) {
	return fetchReply[rpc.AccessReport](ctx, c, rpc.Target{Node: node, Daemon: rpc.Noded}, rpc.MethodAccessSought, "", r)
}

// SeekInRootKeys implements leader.KeySeeker.
func (c calls) SeekInRootKeys(ctx context.Context, node cluster.NodeID, keys rpc.SoughtKeys) (rpc.RootKeysReply, error) {
	return fetchReply[rpc.RootKeysReply](ctx, c, rpc.Target{Node: node, Daemon: rpc.Noded}, rpc.MethodRootKeysSought, "", keys)
}
