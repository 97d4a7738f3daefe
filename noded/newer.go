package noded

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/internal/newer"
	"rolekey/internal/slack"
)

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
