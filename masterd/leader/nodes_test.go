package leader

import (
	"errors"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"rolekey/cluster"
	"rolekey/masterd/internal/required"
	"rolekey/rpc"
)

// With Nodes that have only the released methods, the other calls fail, and the log says so.
func TestMissingCallsFail(t *testing.T) {
	core, logged := observer.New(zap.WarnLevel)
	l, ctx, id := &Leader{calls: requireCalls(nobody{}, zap.New(core))}, t.Context(), cluster.NodeID{}
	_, claim := verifier{l: l}.FetchOverruledClaim(ctx, id)
	_, proof := verifier{l: l}.FetchOverruledProof(ctx, id)
	_, lines := worker{l: l}.DisableLines(ctx, id, rpc.DisableLinesRequest{})
	_, kills := worker{l: l}.KillLeftovers(ctx, id, rpc.KillLeftoversRequest{})
	for i, err := range []error{claim, proof, lines, kills} {
		if !errors.Is(err, required.ErrMissing) {
			t.Errorf("call %d: %v", i, err)
		}
	}
	if logged.Len() != 1 {
		t.Errorf("%d lines in the log", logged.Len())
	}
}
