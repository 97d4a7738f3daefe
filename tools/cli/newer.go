package cli

import (
	"cmp"
	"context"

	"rolekey/cluster"
	"rolekey/internal/newer"
)

// needsUpgrade returns an error if noded says that this machine has state of a newer release.
// That explains why masterd refuses or is silent, and no other advice helps.
func (c *client) needsUpgrade(ctx context.Context) error {
	if c.remote {
		return nil
	}
	switch s, err := c.statusNow(ctx); {
	case newer.Is(err):
		return err
	case err == nil && s.NeedsUpgrade:
		return cluster.Errorf(cluster.CodeUnsupportedFormat, "%s", s.Problem).WithHint(newer.Hint)
	}
	return nil
}

// preferUpgrade replaces the error of a daemon that cannot serve, if state of a newer release is
// the cause.
func (a *app) preferUpgrade(ctx context.Context, err error) error {
	if code := cluster.CodeOf(err); a.client == nil || code != cluster.CodeUnavailable && code != cluster.CodeNoMap {
		return err
	}
	return cmp.Or(a.client.needsUpgrade(ctx), err)
}
