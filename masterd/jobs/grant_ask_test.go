package jobs

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/engine"
	"rolekey/masterd/health"
	"rolekey/masterd/services/rotator"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// fakeMaster has one node to ask, whose answers come from the function report.
type fakeMaster struct {
	engine.Master
	s      *state.State
	driver *rotator.Driver
	report func(context.Context, rpc.GrantsSettleRequest) (rpc.GrantsReport, error)
}

func newFakeMaster(t *testing.T, report func(context.Context, rpc.GrantsSettleRequest) (rpc.GrantsReport, error)) *fakeMaster {
	lab := &statetest.Lab{TB: t, S: state.New(), Now: statetest.Epoch, Term: 1}
	lab.Do(state.KindGenesis, statetest.Genesis())
	lab.Add(4)
	m := &fakeMaster{s: lab.S, report: report}
	m.driver = rotator.New(m)
	return m
}

func (m *fakeMaster) State() *state.State      { return m.s }
func (m *fakeMaster) Rotator() *rotator.Driver { return m.driver }

func (m *fakeMaster) AwaitGrants(ctx context.Context, _ cluster.NodeID, r rpc.GrantsSettleRequest) (rpc.GrantsReport, error) {
	return m.report(ctx, r)
}

// TestAnsweringNodeIsNotUnreachable, whether it has the whole limit or has used that up before.
func TestAnsweringNodeIsNotUnreachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The node's reload does not end, so the node uses all the time that a request gives it.
		m := newFakeMaster(t, func(ctx context.Context, r rpc.GrantsSettleRequest) (rpc.GrantsReport, error) {
			err := engine.AwaitChannel(ctx, time.After(time.Duration(r.WaitMS+5)*time.Millisecond))
			return rpc.GrantsReport{Units: []rpc.UnitReport{{Unit: "web.service", Pending: true}}}, err
		})
		for _, late := range [][]cluster.NodeID{nil, {statetest.ID(4)}} {
			g := newServicesWait(&engine.Run{Master: m, Late: late}, false, servicesTimeout)
			if _, why, ok := g.awaitNode(t.Context(), m.s.Node(statetest.ID(4))); ok || len(why) == 0 {
				t.Errorf("late %v: follows %t, reasons %q", late, ok, why)
			}
		}
	})
}

// TestBusyNodeIsAskedUntilTheLimit also checks that a silent node is given up after one call.
func TestBusyNodeIsAskedUntilTheLimit(t *testing.T) {
	for name, c := range map[string]struct {
		timeout   error // the error of a call that times out
		busyFor   time.Duration
		why       string
		confirms  bool
		endsAfter time.Duration
	}{
		"busy for a while": {verify.ErrSlow, 7 * time.Second, "", true, 7 * time.Second},
		"always busy":      {verify.ErrSlow, time.Hour, health.SlowText, false, servicesTimeout},
		"silent":           {context.DeadlineExceeded, time.Hour, "", false, servicesRound + servicesAnswer},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, idle := time.Now(), time.After(c.busyFor)
				m := newFakeMaster(t, func(ctx context.Context, r rpc.GrantsSettleRequest) (rpc.GrantsReport, error) {
					if engine.AwaitChannel(ctx, idle) != nil {
						return rpc.GrantsReport{}, c.timeout
					}
					return rpc.GrantsReport{Trust: r.Trust, List: r.List}, nil
				})

				g := newServicesWait(&engine.Run{Master: m}, false, servicesTimeout)
				_, why, ok := g.awaitNode(t.Context(), m.s.Node(statetest.ID(4)))
				if ok != c.confirms || strings.Join(why, "; ") != c.why || time.Since(began) != c.endsAfter {
					t.Errorf("confirms %t after %s, reasons %q", ok, time.Since(began), why)
				}
			})
		})
	}
}
