package rapitest

import (
	"context"

	"rolekey/cluster"
	"rolekey/rpc"
)

// FetchLogins implements rapi.Backend.
func (b *Backend) FetchLogins(_ context.Context, node cluster.NodeID) (rpc.LoginsReport, error) {
	r, ok := b.Logins[node]
	if !ok {
		return r, cluster.Errorf(cluster.CodeUnavailable, "the node does not answer")
	}
	return r, nil
}
