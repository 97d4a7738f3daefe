package masterd

import (
	"context"

	"rolekey/cluster"
	"rolekey/rpc"
)

// FetchKeyLogins implements leader.Nodes.
func (c calls) FetchKeyLogins(ctx context.Context, node cluster.NodeID, r rpc.KeyLoginsRequest) (rpc.KeyLoginsReply, error) {
	return fetchReply[rpc.KeyLoginsReply](ctx, c, rpc.Target{Node: node, Daemon: rpc.Noded}, rpc.MethodKeyLogins, "", r)
}
