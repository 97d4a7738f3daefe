package jobs

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/internal/ops/nodekeys"
	"rolekey/masterd/internal/ops/rotateops"
	"rolekey/masterd/internal/required"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// RenewLimit is how long a renewal waits for a node that it has not reached. The
// previous authority stays trusted for as long. A node that returns later must be added
// again.
const RenewLimit = rotateops.RenewLimit

// keyMaker asks nodes for candidate keys.
type keyMaker interface {
	KeyCreate(ctx context.Context, node cluster.NodeID, r rpc.KeyCreateRequest) (rpc.CandidateKeys, error)
}

// keyNodes is a keyMaker with the proof that nodekeys needs.
type keyNodes struct {
	keyMaker
	nodekeys.Prover
}

// KeyRequest returns the order that has a node make or keep its candidate keys as the
// state wants them, with the SSH key that the map lists. With a certificate, the node
// also installs that.
func KeyRequest(s *state.State, n *state.Node, cert []byte) rpc.KeyCreateRequest {
	return nodekeys.KeyRequest(s, n, cert)
}

// LockOrder returns how the candidates lock their keyrings.
func LockOrder(s *state.State) rpc.LockOrder {
	return nodekeys.LockOrder(s)
}

// AskKeys sends the order to a node, and also the shared SSH key if the node lacks it.
// That key leaves this machine only encrypted to the node.
func AskKeys(ctx context.Context, c keyMaker, s *state.State, n *state.Node, req rpc.KeyCreateRequest) (rpc.CandidateKeys, error) {
	return nodekeys.AskKeys(ctx, keyNodes{c, assertOr[nodekeys.Prover](c, required.Missing{})}, s, n, req)
}

// Proved returns an error if a cluster locks its data, and a candidate does not prove that
// its keys are unlocked. Such a candidate gets no other keys. What its noded says proves
// nothing, because the key of noded is not locked: a thief of the disk can use it.
func Proved(ctx context.Context, c any, s *state.State, n *state.Node) error {
	return nodekeys.Proved(ctx, assertOr[nodekeys.Prover](c, required.Missing{}), s, n)
}

// Remains returns an error if a node may still have keys after it was told to destroy
// them.
func Remains(node cluster.Name, reply rpc.KeyDestroyReply, err error) error {
	return nodekeys.Remains(node, reply, err)
}

// NewSharedKey makes an SSH key that all candidates will share.
func NewSharedKey(spec cluster.SSHKeySpec) (state.SharedKey, error) {
	return nodekeys.NewSharedKey(spec)
}

// CertsDue reports whether opcode.ClusterRenewDue would renew anything. reachable tells
// which nodes answer. If deep is set, it also checks the dates of all certificates.
func CertsDue(s *state.State, now time.Time, reachable func(cluster.NodeID) bool, deep bool) bool {
	return rotateops.CertsDue(s, now, reachable, deep)
}

// CADue reports whether the authority must be replaced. That is at two thirds of its
// life, so that no certificate ends early with it.
func CADue(s *state.State, now time.Time) bool {
	return rotateops.CADue(s, now)
}
