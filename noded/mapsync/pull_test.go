package mapsync

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
)

// A node that sends wrong roster documents, or nothing, cannot keep a candidate from its next round of pulls.
func TestHostileSourceEndsPull(t *testing.T) {
	for name, c := range map[string]struct {
		source   int
		isSilent bool
	}{
		"wrong documents from a candidate":   {source: 2},
		"wrong documents from a normal node": {source: 4},
		"silent normal node":                 {source: 4, isSilent: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				candidate, source := f.add(1), f.add(c.source).cfg.Self
				f.silent = map[cluster.NodeID]bool{source: c.isSilent}
				m := f.next()
				m.Roster = ct.Roster(1, 2, 3, 4, 5).Hash() // the source answers with empty documents
				f.deliverMap(candidate, m)
				asked := 0
				f.calls = func(to cluster.NodeID) {
					if to == source {
						asked++
						time.Sleep(100 * time.Millisecond) // why-sleep: virtual time, which each answer takes
					}
				}
				ctx, cancel := context.WithTimeout(t.Context(), 2*fetchRound)
				defer cancel()
				candidate.pullRound(ctx)
				if asked == 0 || asked > 2 || ctx.Err() != nil {
					t.Errorf("%d calls to the source, want 1 or 2; the round's context: %v", asked, ctx.Err())
				}
			})
		})
	}
}
