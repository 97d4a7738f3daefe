package mapsync

import (
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/rpc"
)

// A map seems an hour old by the boot clock, and new by the wall clock. The boot clock may have
// gained that hour, or the map was delayed and the wall clock set back.
func TestG3OnlyMajorityLowersLearnedTime(t *testing.T) {
	type answer func(*fleet, *rpc.HealthReply)
	var (
		early        answer = func(f *fleet, h *rpc.HealthReply) { h.Time = f.next().Issued }
		late         answer = func(f *fleet, h *rpc.HealthReply) { h.Time = f.next().Issued.Add(time.Hour) }
		noTime       answer = func(*fleet, *rpc.HealthReply) {}
		otherVersion answer = func(f *fleet, h *rpc.HealthReply) { early(f, h); h.Version.Version++ }
		otherHash    answer = func(f *fleet, h *rpc.HealthReply) { early(f, h); h.Hash = cluster.Digest{1} }
	)
	for name, c := range map[string]struct {
		voters   [3]answer // nil: silent
		unpinned bool
		fresh    bool
	}{
		"drift":                    {voters: [3]answer{early, early, early}, fresh: true},
		"drift, a voter is down":   {voters: [3]answer{nil, early, early}, fresh: true},
		"drift, a voter is ahead":  {voters: [3]answer{late, early, early}, fresh: true},
		"delay":                    {voters: [3]answer{late, late, late}},
		"delay, a voter lies":      {voters: [3]answer{early, late, nil}},
		"only a minority answers":  {voters: [3]answer{early, nil, nil}},
		"no time":                  {voters: [3]answer{early, noTime, noTime}},
		"voters with a newer map":  {voters: [3]answer{early, otherVersion, otherVersion}},
		"voters with another hash": {voters: [3]answer{early, otherHash, otherHash}},
		"other keys":               {voters: [3]answer{early, early, early}, unpinned: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				answers := map[cluster.NodeID]answer{ct.NodeID(4): early}
				f.silent, f.renewed = map[cluster.NodeID]bool{}, c.unpinned
				for i, a := range c.voters {
					f.add(i + 1)
					answers[ct.NodeID(i+1)], f.silent[ct.NodeID(i+1)] = a, a == nil
				}
				f.onHealth = func(from cluster.NodeID, h *rpc.HealthReply) { answers[from](f, h) }
				node := f.add(4)
				f.clock.Advance(time.Hour)
				f.clock.SetWall(f.next().Issued)
				for _, n := range f.nodes {
					n.cfg.Keeper.Vouch()
					if _, err := n.cfg.Keeper.Deliver(t.Context(), []candmap.Envelope{ct.Seal(f.next(), 1, 2)}, nil); err != nil {
						t.Fatal(err)
					}
				}
				if node.cfg.Keeper.Fresh() || !node.seemsLate() {
					t.Fatal("the map alone has lowered the learned time")
				}
				if node.askVotersForTime(t.Context()); node.cfg.Keeper.Fresh() != c.fresh {
					t.Errorf("fresh is %t", !c.fresh)
				}
			})
		})
	}
}
