package cli

import (
	"context"
	"errors"
	"net/http"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
)

// requireLevel refuses a feature if the cluster is below its level. The master refuses it, too, but
// one of an earlier release cannot say why. subject is the feature with its verb: "--on needs".
func (a *app) requireLevel(ctx context.Context, subject string, level int) error {
	var i wire.Info
	if err := a.client.Get(ctx, "/2/info", &i); err != nil || i.Rolekey.FeatureLevel >= level {
		return err
	}
	err := cluster.Errorf(cluster.CodeConflict, "%s feature level %d, and the cluster is at level %d", subject, level, i.Rolekey.FeatureLevel)
	if holders := i.Rolekey.LevelHeldBy; len(holders) > 0 {
		return err.WithHint("upgrade rolekey on all nodes, and remove /etc/rolekey/hold-feature-level on those that gnt-cluster info names, such as %s", holders[0])
	}
	return err.WithHint("upgrade rolekey on all nodes; gnt-cluster info shows the level")
}

// explainUnknownPath replaces the answer of an earlier release that lacks the path of a command.
func explainUnknownPath(err error, command string) error {
	if e, ok := errors.AsType[*cluster.Error](err); ok && e.Message == http.StatusText(http.StatusNotFound) {
		return cluster.Errorf(cluster.CodeConflict, "The master runs a release without %s", command).WithHint("upgrade rolekey on all nodes")
	}
	return err
}
