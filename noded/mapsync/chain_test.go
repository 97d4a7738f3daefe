package mapsync

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
)

// TestChainIsKept: voters are added and removed in turn, so the last map follows from the first one,
// but not from those in between. Only a node that skips them asks for them.
func TestChainIsKept(t *testing.T) {
	for name, row := range map[string]struct {
		changes, calls int
		skips          bool
	}{"all seen": {2, 0, false}, "skipped": {2, 1, true}, "more than one answer": {candmap.MaxChain + 10, 2, true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				master, node := f.add(1), f.add(4)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				go node.keepChain(ctx) // it ends with ctx
				synctest.Wait()
				calls, m := 0, f.first
				f.calls = func(cluster.NodeID) { calls++ }
				deliver := func(to *Feed, signers ...int) {
					if _, err := to.cfg.Keeper.Deliver(ctx, []candmap.Envelope{ct.Seal(m, signers...)}, nil); err != nil {
						t.Fatal(err)
					}
				}
				for i := range row.changes {
					m = ct.Next(m)
					ct.SetVoters(m, []int{1, 2, 3, 5, 6}[:5-i%2*2]...)
					deliver(master, 1, 2, 3)
					if !row.skips || i == row.changes-1 {
						deliver(node, 1, 2, 3)
					}
				}
				m = ct.Next(m)
				deliver(master, 1, 2)
				deliver(node, 1, 2)
				<-time.After(time.Minute)
				synctest.Wait()
				got, want := node.cfg.Keeper.Chain(), master.cfg.Keeper.Chain()
				if len(got) != len(want) || got[0].Hash() != want[0].Hash() || calls != row.calls {
					t.Errorf("%d of %d changes after %d calls", len(got), len(want), calls)
				}
			})
		})
	}
}
