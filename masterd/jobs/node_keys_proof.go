package jobs

import (
	"context"
	"fmt"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// KeyProver checks that a candidate can use its keys. The proof is that the candidate's masterd responds
// with the certificate that the map lists.
type KeyProver interface {
	Alive(ctx context.Context, candidate cluster.NodeID) error
}

// ProvedKeys returns an error if autolock is on and candidate n cannot prove that its keys are unlocked.
// Such a candidate must not receive further keys. The proof must come from masterd: noded's key is not
// locked, so anyone who steals the disk can use it.
func ProvedKeys(ctx context.Context, c KeyProver, s *state.State, n *state.Node) error {
	if !s.Lock.On || n.Keys == nil || n.UUID == s.Master {
		return nil
	}
	if err := c.Alive(ctx, n.UUID); err != nil {
		return fmt.Errorf("node %s does not prove that its keys are unlocked, and gets no others: %w", n.Name, err)
	}
	return nil
}

// awaitProof retries Proved for a short time, because the candidate's masterd may have only just
// received its certificate.
func awaitProof(ctx context.Context, c KeyProver, s *state.State, n *state.Node) error {
	return retryWhileBehind(ctx, func() error {
		if err := ProvedKeys(ctx, c, s, n); err != nil {
			return cluster.Errorf(cluster.CodeBusy, "%v", err)
		}
		return nil
	})
}
