package leader

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/engine"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// unreportingNode never reports its services, and tells its time after clockDelay.
type unreportingNode struct {
	Nodes
	clockDelay time.Duration
}

func (unreportingNode) AwaitGrants(ctx context.Context, _ cluster.NodeID, _ rpc.GrantsSettleRequest) (rpc.GrantsReport, error) {
	<-ctx.Done()
	return rpc.GrantsReport{}, ctx.Err()
}

func (n unreportingNode) Clock(ctx context.Context, _ cluster.NodeID) (time.Time, error) {
	return time.Time{}, engine.AwaitChannel(ctx, time.After(n.clockDelay))
}

func TestNodeThatTellsItsTimeIsSlowRatherThanSilent(t *testing.T) {
	const limit = 5 * time.Second
	for delay, isSlow := range map[time.Duration]bool{0: true, 3 * time.Second: true, time.Hour: false} {
		synctest.Test(t, func(t *testing.T) {
			p, began := fakePusher(unreportingNode{clockDelay: delay}), time.Now()
			defer p.drainDeliveries()
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()

			_, err := p.fetchServices(ctx, nodeIDs(1)[0], rpc.GrantsSettleRequest{})
			if errors.Is(err, verify.ErrSlow) != isSlow || !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != limit {
				t.Errorf("time told after %s: %v after %s", delay, err, time.Since(began))
			}
		})
	}
}
