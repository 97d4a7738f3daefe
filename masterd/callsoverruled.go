package masterd

import (
	"context"

	"rolekey/cluster"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

var _ verify.OverruledAsker = calls{}

// FetchOverruledClaim implements verify.OverruledAsker.
func (c calls) FetchOverruledClaim(ctx context.Context, node cluster.NodeID) (rpc.OverruledClaim, error) {
	var claim rpc.OverruledClaim
	err := c.client.Call(ctx, rpc.Target{Node: node, Daemon: rpc.Noded}, rpc.MethodOverruled, "", nil, &claim)
	return claim, err
}

// FetchOverruledProof implements verify.OverruledAsker.
func (c calls) FetchOverruledProof(ctx context.Context, node cluster.NodeID) (rpc.OverruledProof, error) {
	var proof rpc.OverruledProof
	err := c.client.Call(ctx, rpc.Target{Node: node, Daemon: rpc.Noded}, rpc.MethodOverruledProof, "", nil, &proof)
	return proof, err
}
