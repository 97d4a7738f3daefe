package noded

import (
	"context"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/buildinfo"
	"rolekey/rpc"
)

// holdsLevel reports whether root wants the cluster's feature level to stay. It looks each time,
// so that no restart is needed.
func (m *machine) holdsLevel() bool { return atomicfile.Exists(m.cfg.Paths.HoldFeatureLevel()) }

func (m *member) serveVersion(_ context.Context, q *rpc.Request) (any, error) {
	v := rpc.VersionReply{
		Software: buildinfo.Version(), Features: cluster.FeatureLevel, Daemon: "noded",
		HoldsLevel: m.holdsLevel(), NeedsUpgrade: m.keeper.NeedsUpgrade() != nil,
	}
	if q.Grant.Tier > rpc.TierOpen {
		v.Instance = m.instance.id
	}
	if v.HoldsLevel {
		v.Features, v.Knows = heldLevel(m.view()), cluster.FeatureLevel
	}
	return v, nil
}

// heldLevel returns the level that a holding node reports to masters of 0.1.0 and 0.2.0. They
// raise the cluster to the lowest level that a node reports, and refuse a node that reports less
// than the cluster has. So it is the highest level that has the format of the node's map.
func heldLevel(v *candmap.View) int {
	switch {
	case v.Map == nil || v.Map.Type() == candmap.MapType:
		return 3
	case v.Map.Type() == candmap.MapType2:
		return 5
	}
	return cluster.FeatureLevel // a master that could go beyond 6 reads HoldsLevel
}
