package noded

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/buildinfo"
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
	return v, nil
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
		return cluster.Errorf(cluster.CodeUnsupportedFormat, "masterd: %s", keys.NeedsUpgrade).WithHint(cluster.NewerDataHint)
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
	if cluster.IsNewerData(problem) {
		return problem
	}
	return nil
}
