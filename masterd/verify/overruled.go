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

// OverruledAsker fetches a node's overruled map. When a cluster is recovered from old data, a node may
// hold a map that is missing from that data. The recovery replaces, or overrules, that map.
type OverruledAsker interface {
	FetchOverruledClaim(ctx context.Context, node cluster.NodeID) (rpc.OverruledClaim, error)
	FetchOverruledProof(ctx context.Context, node cluster.NodeID) (rpc.OverruledProof, error)
}

// Limits for querying the nodes after the cluster was recovered from old data. The queries ask for maps
// that were missing from that data.
const (
	claimsAtOnce = 64
	proofTimeout = 20 * time.Second
	maxRefusal   = 300 // maximum length, in bytes, of the reason for rejecting a proof
)

// FetchClaims is used after the cluster was recovered from old data. It asks each given node whether
// the node held a map that was missing from that data. The answers are not verified. Each recovery
// starts a new epoch, and only answers for the current epoch are returned.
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

// FetchProof fetches the signed documents that back a node's claim to have held a certain map before a
// cluster recovery (see FetchClaims). It gives up after proofTimeout.
func FetchProof(ctx context.Context, ask OverruledAsker, node cluster.NodeID) (rpc.OverruledProof, error) {
	ctx, cancel := context.WithTimeout(ctx, proofTimeout)
	defer cancel()
	return ask.FetchOverruledProof(ctx, node)
}

// ExamineClaim verifies a claim of node n after the cluster was recovered from old data. The node
// claims to have held a map that was missing from that data. The recovery may have undone that map's
// revocations, and ExamineClaim returns the access that has come back as a result. If the node's proof
// is invalid, the list instead has a single entry for the unproven claim.
//
// The boolean result is true if both the map and its roster were verified. An error means that the
// proof could not be fetched.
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
			Exemption: "it does not prove that: " + safetext.Shorten(safetext.Line(refusal.Error()), maxRefusal),
		}}, false, nil
	}

	return s.FindReturned(o), o.Roster != nil, nil
}
