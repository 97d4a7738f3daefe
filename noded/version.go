package noded

import (
	"context"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/buildinfo"
	"rolekey/internal/newer"
	"rolekey/internal/slack"
	"rolekey/rpc"
)

// holdsLevel reports whether root wants the cluster's feature level to stay. It looks each time,
// so that no restart is needed.
func (m *machine) holdsLevel() bool { return atomicfile.Exists(m.cfg.Paths.HoldFeatureLevel()) }

func (m *member) serveVersion(_ context.Context, q *rpc.Request) (any, error) {
	v := rpc.VersionReply{
		Software:     buildinfo.Version(),
		Features:     cluster.FeatureLevel,
		Daemon:       "noded",
		HoldsLevel:   m.holdsLevel(),
		NeedsUpgrade: m.keeper.NeedsUpgrade() != nil,
	}
	if q.Grant.Tier > rpc.TierOpen {
		v.Instance = m.instance.id
	}
	if v.HoldsLevel {
		v.Features = heldLevel(m.view())
		v.Knows = cluster.FeatureLevel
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

// masterdAsk bounds how long noded status waits for a masterd that hangs.
const masterdAsk = 500 * time.Millisecond

// needsUpgrade returns an error if noded or masterd has met state of a newer release.
func (m *member) needsUpgrade(ctx context.Context) error {
	if err := m.keeper.NeedsUpgrade(); err != nil || !m.candidate(m.view()) {
		return err
	}
	ctx, cancel := slack.WithTimeout(ctx, masterdAsk)
	defer cancel()
	if keys, err := m.masterd.Keys(ctx); err == nil && keys.NeedsUpgrade != "" {
		return cluster.Errorf(cluster.CodeUnsupportedFormat, "masterd: %s", keys.NeedsUpgrade).WithHint(newer.Hint)
	}
	return nil
}

// needsUpgrade returns an error if a daemon on this machine has met state of a newer release.
// That state explains every other problem, and nothing may replace it.
func (d *Daemon) needsUpgrade(ctx context.Context) error {
	d.mu.Lock()
	m, problem := d.member, d.problem
	d.mu.Unlock()
	if m != nil {
		return m.needsUpgrade(ctx)
	}
	if newer.Is(problem) {
		return problem
	}
	return nil
}
