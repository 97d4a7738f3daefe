package nodekeys

import (
	"context"
	"fmt"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// Prover has a candidate prove that it can use its keys: its masterd answers with the
// certificate in the map.
type Prover interface {
	Alive(ctx context.Context, candidate cluster.NodeID) error
}

// Proved returns an error if a cluster locks its data, and a candidate does not prove that
// its keys are unlocked. Such a candidate gets no other keys. What its noded says proves
// nothing, because the key of noded is not locked: a thief of the disk can use it.
func Proved(ctx context.Context, c Prover, s *state.State, n *state.Node) error {
	if !s.Lock.On || n.Keys == nil || n.UUID == s.Master {
		return nil
	}
	if err := c.Alive(ctx, n.UUID); err != nil {
		return fmt.Errorf("node %s does not prove that its keys are unlocked, and gets no others: %w", n.Name, err)
	}
	return nil
}

// awaitProof waits a moment for the proof, because masterd may just have got its
// certificate.
func awaitProof(ctx context.Context, c Prover, s *state.State, n *state.Node) error {
	return RetryWhileBehind(ctx, func() error {
		if err := Proved(ctx, c, s, n); err != nil {
			return cluster.Errorf(cluster.CodeBusy, "%v", err)
		}
		return nil
	})
}
