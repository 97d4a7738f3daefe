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

// OverruledAsker is an optional extension of Nodes. It fetches a node's overruled map: a map that the
// node held, and that a recovery from older data replaced without knowing it.
type OverruledAsker interface {
	FetchOverruledClaim(ctx context.Context, node cluster.NodeID) (rpc.OverruledClaim, error)
	FetchOverruledProof(ctx context.Context, node cluster.NodeID) (rpc.OverruledProof, error)
}

// Limits for querying nodes about overruled maps, which a cluster recovery replaced without knowing
// them.
const (
	claimsAtOnce = 64
	proofTimeout = 20 * time.Second
	maxRefusal   = 300 // maximum length, in bytes, of the reason for rejecting a proof
)

// FetchClaims asks each of nodes which of its maps, if any, a cluster recovery replaced without knowing
// it. It returns the unverified answers of the nodes that are in the current epoch.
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

// FetchProof fetches the signed documents with which node proves that it held a map that a recovery
// replaced. It gives up after proofTimeout.
func FetchProof(ctx context.Context, ask OverruledAsker, node cluster.NodeID) (rpc.OverruledProof, error) {
	ctx, cancel := context.WithTimeout(ctx, proofTimeout)
	defer cancel()
	return ask.FetchOverruledProof(ctx, node)
}

// ExamineClaim verifies n's claim that it held a map which a recovery did not know. It returns the
// access that was revoked in that map and that the recovery has restored. If the node's proof is
// invalid, found holds a single entry for the unproven claim.
//
// proven is true if both the map and its roster were verified. err is set if the proof could not be
// fetched.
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
