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

// RenewLimit is how long a node that has missed a certificate renewal has to come back. The previous
// cluster CA stays trusted for that long. A node that returns later must be added again.
const RenewLimit = rotateops.RenewLimit

// keyMaker asks nodes for candidate keys.
type keyMaker interface {
	KeyCreate(ctx context.Context, node cluster.NodeID, r rpc.KeyCreateRequest) (rpc.CandidateKeys, error)
}

// keyNodes combines a keyMaker with the Prover that package nodekeys uses to check that a candidate's
// keys are unlocked.
type keyNodes struct {
	keyMaker
	nodekeys.Prover
}

// KeyRequest returns a request that tells node n to create or keep its candidate keys. The state s
// determines which keys the node should have, including the SSH key that the map lists. If cert is not
// nil, the node also installs that certificate.
func KeyRequest(s *state.State, n *state.Node, cert []byte) rpc.KeyCreateRequest {
	return nodekeys.KeyRequest(s, n, cert)
}

// LockOrder returns the settings with which the candidates must lock their keyrings.
func LockOrder(s *state.State) rpc.LockOrder {
	return nodekeys.LockOrder(s)
}

// AskKeys sends req to node n and returns the node's public candidate keys. If n lacks the shared SSH
// key, AskKeys sends that too, always encrypted to n.
func AskKeys(ctx context.Context, c keyMaker, s *state.State, n *state.Node, req rpc.KeyCreateRequest) (rpc.CandidateKeys, error) {
	return nodekeys.AskKeys(ctx, keyNodes{c, assertOr[nodekeys.Prover](c, required.Missing{})}, s, n, req)
}

// Proved returns an error if the cluster uses autolock and candidate n cannot prove that its keys are
// unlocked. Such a candidate must not be given further keys. A statement from its noded is not enough,
// because noded's key is not locked and anybody who steals the disk can use it.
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

// CertsDue reports whether an opcode.ClusterRenewDue job would have anything to do. reachable reports
// whether a node answers. If deep is set, CertsDue also checks the dates of all certificates.
func CertsDue(s *state.State, now time.Time, reachable func(cluster.NodeID) bool, deep bool) bool {
	return rotateops.CertsDue(s, now, reachable, deep)
}

// CADue reports whether the cluster CA is old enough to be replaced. It is replaced after two thirds of
// its lifetime, so that its expiry does not shorten the validity of any certificate.
func CADue(s *state.State, now time.Time) bool {
	return rotateops.CADue(s, now)
}
