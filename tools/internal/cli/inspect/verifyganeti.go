package inspect

import (
	"context"

	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/ganeti"
	"rolekey/tools/internal/ganeti/host"
	"rolekey/tools/internal/ganeti/rolesync"
	"rolekey/tools/internal/ganeti/status"
)

// refreshGanetiReport compares an adopted Ganeti with the cluster, so that verify shows the present state.
// Where that is impossible, verify shows the report that the timer has stored, and says if it is old.
func refreshGanetiReport(ctx context.Context, a *core.App) {
	if !canInspectGaneti(ctx, a) {
		return
	}
	defer a.ShowWait("the nodes of Ganeti")()
	opts := host.SSHOptions{Layout: a.Client.Layout}
	c := rolesync.Dial(ganeti.Config{}, opts, rolesync.AsSync) // this node is the master
	defer c.Close()
	if _, err := status.Refresh(ctx, c, opts); err != nil && ctx.Err() == nil {
		a.PrintWarning("WARNING: The findings about Ganeti are those of the last stored report, because there is no new one: %s", rolesync.Describe(err))
	}
}

// canInspectGaneti reports whether the command runs on the master of an adopted cluster, with a network.
func canInspectGaneti(ctx context.Context, a *core.App) bool {
	if a.Client.IsRemote() || a.Client.FollowsMaster() {
		return false
	}
	if _, _, err := host.NewLocal(a.Client.Layout).ReadNames(); err != nil || !status.HasNetwork() {
		return false
	}
	var i wire.Info
	return a.Client.GetOnce(ctx, "/2/info", &i) == nil && i.Rolekey.Ready && i.Rolekey.Ganeti != ""
}
