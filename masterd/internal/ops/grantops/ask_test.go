package grantops

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// waitingNode is a node whose reload does not end. It uses all the time that a request gives it.
type waitingNode struct {
	engine.Master
	s *state.State
}

func (n waitingNode) State() *state.State { return n.s }

func (waitingNode) GrantsSettle(ctx context.Context, _ cluster.NodeID, r rpc.GrantsSettleRequest) (rpc.GrantsReport, error) {
	err := engine.AwaitChannel(ctx, time.After(time.Duration(r.WaitMS+5)*time.Millisecond))
	return rpc.GrantsReport{Units: []rpc.UnitReport{{Unit: "web.service", Pending: true}}}, err
}

// TestAnsweringNodeIsNotUnreachable, whether it has the whole limit or has used that up before.
func TestAnsweringNodeIsNotUnreachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := &statetest.Lab{TB: t, S: state.New(), Now: statetest.Epoch, Term: 1}
		lab.Do(state.KindGenesis, statetest.Genesis())
		lab.Add(4)
		for _, late := range [][]cluster.NodeID{nil, {statetest.ID(4)}} {
			g := newServicesWait(&engine.Run{Master: waitingNode{s: lab.S}, Late: late}, false, servicesTimeout)
			if _, why, ok := g.awaitNode(t.Context(), lab.S.Node(statetest.ID(4))); ok || len(why) == 0 {
				t.Errorf("late %v: follows %t, reasons %q", late, ok, why)
			}
		}
	})
}
