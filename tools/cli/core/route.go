package core

import (
	"context"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/internal/slack"
	"rolekey/masterd/rapi/wire"
)

// settingsTimeout is the timeout for asking the remote API which commands the cluster's settings allow
// there.
const settingsTimeout = time.Second

// findWay returns the kind of this command's connection to the master.
func (a *App) findWay() finding.Way {
	switch {
	case a.link != nil:
		return finding.WaySSH
	case a.Client.IsRemote():
		return finding.WayAPI
	}
	return finding.WayLocal
}

// describeRoute returns how this command reaches the master. If the remote API does not tell the
// cluster's settings, their defaults are assumed.
func (a *App) describeRoute(ctx context.Context) finding.Route {
	route := finding.Route{Way: a.findWay(), BesideGaneti: a.link != nil && a.link.IsBesideGaneti()}
	if route.Way != finding.WayAPI {
		return route
	}

	ctx, cancel := slack.WithTimeout(ctx, settingsTimeout)
	defer cancel()

	var info wire.Info
	if a.Client.GetOnce(ctx, "/2/info", &info) != nil {
		return route
	}
	return finding.RouteOverAPI(info.Rolekey.RAPIMayPromote, info.Rolekey.FailoverBy, info.Rolekey.Ganeti)
}

// FormatCommand returns a cluster command with the connection options of this command, for use outside
// a finding. A command that the connection does not accept is for the master, and gets no options.
func (a *App) FormatCommand(command string) string {
	return finding.Reader{Options: a.listConnectionOptions(), Route: finding.Route{Way: a.findWay()}}.FormatCommand(command)
}
