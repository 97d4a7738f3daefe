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

// holdsLevel reports whether the administrator has created the marker file that keeps the cluster's
// feature level from being raised. It checks the file on every call, so that a change needs no restart.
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

// heldLevel returns the feature level that this node reports in order to keep the cluster at its
// current level. Masters of releases 0.1.0 and 0.2.0 raise the cluster to the lowest level that any
// node reports. But they refuse a node that reports less than the cluster's level.
//
// noded can infer the cluster's level only from the format of the current map. To avoid being refused,
// it reports the highest level that uses this format.
func heldLevel(v *candmap.View) int {
	switch {
	case v.Map == nil || v.Map.Type() == candmap.MapType:
		return 3
	case v.Map.Type() == candmap.MapType2:
		return 5
	}
	return cluster.FeatureLevel // masters that support levels above 6 read the HoldsLevel field instead
}

// masterdQueryTimeout is the timeout for status queries to masterd, so that a hung masterd does not block "noded
// status".
const masterdQueryTimeout = 500 * time.Millisecond

// needsUpgrade returns an error if noded or masterd has found state that was written by a newer
// release.
func (m *member) needsUpgrade(ctx context.Context) error {
	if err := m.keeper.NeedsUpgrade(); err != nil || !m.candidate(m.view()) {
		return err
	}
	ctx, cancel := slack.WithTimeout(ctx, masterdQueryTimeout)
	defer cancel()
	if keys, err := m.masterd.Keys(ctx); err == nil && keys.NeedsUpgrade != "" {
		return cluster.Errorf(cluster.CodeUnsupportedFormat, "masterd: %s", keys.NeedsUpgrade).WithHint(newer.Hint)
	}
	return nil
}

// needsUpgrade returns an error if a daemon on this machine has found state that was written by a newer
// release. Such state must not be overwritten. It also explains other problems, so callers report this
// error first.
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
