package core

import (
	"context"
	"errors"

	"rolekey/cluster"
	"rolekey/internal/finding/textform"
	"rolekey/masterd/rapi/wire"
)

// RequireLevel returns an error if the cluster's feature level is below the given level. The master
// would refuse the request too, but a master of an earlier release could not explain why. The argument
// subject is the beginning of the error message, such as "--on needs".
func (a *App) RequireLevel(ctx context.Context, subject string, level int) error {
	var i wire.Info
	if err := a.Client.Get(ctx, "/2/info", &i); err != nil || i.Rolekey.FeatureLevel >= level {
		return err
	}
	err := cluster.Errorf(cluster.CodeConflict, "%s feature level %d, and the cluster is at level %d", subject, level, i.Rolekey.FeatureLevel)
	if holders := i.Rolekey.LevelHeldBy; len(holders) > 0 {
		return err.WithHint("upgrade rolekey on all nodes, "+
			"and remove /etc/rolekey/hold-feature-level on those that gnt-cluster info names, such as %s", holders[0])
	}
	return err.WithHint("upgrade rolekey on all nodes; gnt-cluster info shows the level")
}

// ExplainUnknownPath replaces an "unknown path" error from the API with one saying that the master's
// release is too old for the given command. Other errors are returned unchanged.
func ExplainUnknownPath(err error, command string) error {
	if e, ok := errors.AsType[*cluster.Error](err); ok && textform.IsUnknownPath(e.Message) {
		return cluster.Errorf(cluster.CodeConflict, "The master runs a release without %s", command).WithHint("upgrade rolekey on all nodes")
	}
	return err
}

// FetchFeatureLevel returns the cluster's feature level.
func (a *App) FetchFeatureLevel(ctx context.Context) (int, error) {
	var i wire.Info
	err := a.Client.Get(ctx, "/2/info", &i)
	return i.Rolekey.FeatureLevel, err
}
