package noded

import (
	"cmp"
	"context"
	"fmt"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/rpc"
)

// serveRecover recovers the cluster with this node as the only candidate. A recovery takes two calls.
// The first call finds the newest existing map, and returns masterd's proposal for the next map. The
// second call carries the signatures that the recovery keys made over the proposed map. masterd then
// commits that map, and noded enforces it.
func (d *Daemon) serveRecover(ctx context.Context, r *rpc.RecoverRequest) (any, error) {
	end, err := d.begin("")
	if err != nil {
		return nil, err
	}
	defer end()

	m, err := d.serving()
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(m.needsUpgrade(ctx), d.masterd.Running(ctx)); err != nil {
		return nil, err
	}

	before := m.keeper.View()
	if before.Map == nil {
		return nil, cluster.Errorf(cluster.CodeNoMap, "this node holds no candidate map").WithHint(howToTrust)
	}

	reply := rpc.RecoverReply{Cluster: m.id.Cluster, Node: m.name(), Problems: []string{}}
	reply.Nodes = m.feed.Scan(ctx)
	held := m.keeper.View()
	if err := m.mayRecover(before, held, reply.Nodes); err != nil {
		return nil, err
	}

	reply.From = held.At()
	reply.FromHash = held.Map.Hash
	reply.Recovery = held.Map.Recovery

	made, err := d.masterd.Revive(ctx, rpc.ReviveRequest{View: m.localView(held, nil), RecoverRequest: *r})
	if err != nil {
		return nil, err
	}
	reply.Payload = made.Payload
	reply.Hash = cluster.DigestOf(made.Payload)
	reply.Revived = made.Revived

	next, err := candmap.DecodeMap(made.Payload)
	if err != nil {
		return nil, err
	}
	reply.Version = next.At()

	if made.Committed == nil || r.DryRun {
		return reply, nil
	}

	err = m.enforceRecovered(ctx, *made.Committed, &reply)
	d.audit.Write(audit.Event{Act: audit.Recover, Caller: audit.CallerOf(ctx), Target: reply.Version.String()}.Of(err))
	return reply, err
}

// mayRecover returns an error if the cluster must not be recovered on this node. For example, another
// node may have recovered the cluster already, or this node may lack the newest map.
//
// The caller has just queried the other nodes for their maps. The parameters before, held and nodes
// are this node's view before that query, its view afterwards, and the answers to the query.
func (m *member) mayRecover(before, held *candmap.View, nodes []rpc.RecoverNode) error {
	switch {
	case held.Map.Epoch != before.Map.Epoch:
		return cluster.Errorf(cluster.CodeConflict, "the cluster was recovered on another node: map %s is in force", held.At()).
			WithHint("this node follows it now; nothing is left to do here")
	case !held.Complete():
		return cluster.Errorf(cluster.CodeUnavailable, "no node that answers has the roster of the newest map, %s", held.At()).
			WithHint("run the command again; if the roster stays missing, recover the cluster on another candidate")
	case held.Map.Recovery.Threshold == 0:
		return cluster.Errorf(cluster.CodeConflict, "this cluster has no recovery key: the loss of a majority of its voters is final").
			WithHint("bring the other candidates back; if they are lost for good, make a backup here: " +
				"gnt-cluster backup FILE --recipient KEY; and restore it on a machine that is in no cluster: " +
				"gnt-cluster restore FILE --identity FILE --no-recovery-key")
	case !m.candidate(held):
		return cluster.Errorf(cluster.CodeNotInMap, "this node is no master candidate by map %s, the newest that was found", held.At()).
			WithHint("recover the cluster on one of its candidates")
	case m.keeper.Lease().TrustExpired(m.cfg.clocks()()):
		for _, n := range nodes {
			if n.Version.Newer(held.At()) {
				return cluster.Errorf(cluster.CodeTrustExpired, "%s holds map %s, which this node cannot verify after so long a silence", n.Name, n.Version).
					WithHint("compare its hash on several nodes, run noded trust HASH here, and then this command again")
			}
		}
	}
	return nil
}

// enforceRecovered applies the map that a committed cluster recovery has produced. The local
// administrator requested the recovery, and the recovery keys signed the map. So the map is accepted
// even if this node has been out of contact for a long time.
func (m *member) enforceRecovered(ctx context.Context, d rpc.MapDelivery, reply *rpc.RecoverReply) error {
	ctx = context.WithoutCancel(ctx)
	ack, err := m.feed.DeliverRecovered(ctx, &d)
	if err != nil {
		return fmt.Errorf("the recovery is committed, and its map is not in force yet: %w", err)
	}
	reply.Durable = ack.Durable
	reply.Problems = append(reply.Problems, ack.Problems...)
	return nil
}
