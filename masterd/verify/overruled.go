package verify

import (
	"context"
	"strconv"
	"time"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// OverruledAsker is a Nodes that can ask a node for the map that a recovery overruled there.
type OverruledAsker interface {
	FetchOverruledClaim(ctx context.Context, node cluster.NodeID) (rpc.OverruledClaim, error)
	FetchOverruledProof(ctx context.Context, node cluster.NodeID) (rpc.OverruledProof, error)
}

// Limits of the questions about overruled maps.
const (
	claimsAtOnce = 64
	proofTimeout = 20 * time.Second
	maxRefusal   = 300 // bytes of the reason why a proof fails
)

// FetchClaims asks nodes which map a recovery overruled. It returns the answers of those that
// follow the present epoch.
func FetchClaims(ctx context.Context, ask OverruledAsker, s *state.State, nodes []*state.Node) map[cluster.NodeID]rpc.OverruledClaim {
	claims := map[cluster.NodeID]rpc.OverruledClaim{}
	for _, r := range task.Collect(nodes, claimsAtOnce, func(n *state.Node) (rpc.OverruledClaim, error) {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		return ask.FetchOverruledClaim(ctx, n.UUID)
	}) {
		if r.Err == nil && r.Value.Epoch == s.Head().Version.Epoch {
			claims[r.Item.UUID] = r.Value
		}
	}
	return claims
}

// FetchProof asks a node for its overruled map, and waits for a limited time.
func FetchProof(ctx context.Context, ask OverruledAsker, node cluster.NodeID) (rpc.OverruledProof, error) {
	ctx, cancel := context.WithTimeout(ctx, proofTimeout)
	defer cancel()
	return ask.FetchOverruledProof(ctx, node)
}

// ExamineClaim returns the access that has come back according to a node's overruled map. If the
// node does not prove that map, it returns only the claim. The error says that it did not answer.
func ExamineClaim(
	ctx context.Context, ask OverruledAsker, s *state.State, n *state.Node, claim rpc.OverruledClaim,
) (found []state.Returned, proven bool, err error) {
	proof, err := FetchProof(ctx, ask, n.UUID)
	if err != nil {
		return nil, false, err
	}
	o, refusal := s.VerifyOverruled(claim.Version, claim.Hash, proof.Maps, proof.Docs)
	if refusal != nil {
		return []state.Returned{{
			Kind: state.ReturnedClaim, Node: n.UUID, Value: strconv.FormatUint(n.Incarnation, 10), Map: claim.Version,
			Spared: "it does not prove that: " + safetext.Shorten(safetext.Line(refusal.Error()), maxRefusal),
		}}, false, nil
	}
	return s.FindReturned(o), o.Roster != nil, nil
}
