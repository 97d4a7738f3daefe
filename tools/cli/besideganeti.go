package cli

import (
	"context"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/ganeti"
	"rolekey/tools/internal/ganeti/host"
	"rolekey/tools/internal/ganeti/rolesync"
	"rolekey/tools/internal/ganeti/status"
	"rolekey/tools/internal/output"
)

// describeGanetiMode returns the line of gnt-cluster info about an adopted Ganeti, if there is one.
func describeGanetiMode(mode cluster.GanetiMode) []output.Item {
	if mode == "" {
		return nil
	}
	return []output.Item{{Key: "Beside Ganeti", Value: string(mode)}}
}

// refreshGanetiReport compares an adopted Ganeti with the cluster, so that verify shows the present state.
// Where that is impossible, verify shows the report that the timer has stored, and says if it is old.
func (a *app) refreshGanetiReport(ctx context.Context) {
	if !a.canInspectGaneti(ctx) {
		return
	}
	defer a.showWait("the nodes of Ganeti")()
	opts := host.SSHOptions{Layout: a.client.Layout}
	c := rolesync.Dial(ganeti.Config{}, opts, rolesync.AsSync) // this node is the master
	defer c.Close()
	if _, err := status.Refresh(ctx, c, opts); err != nil && ctx.Err() == nil {
		a.printWarning("WARNING: The findings about Ganeti are those of the last stored report, because there is no new one: %s", rolesync.Describe(err))
	}
}

// canInspectGaneti reports whether the command runs on the master of an adopted cluster, with a network.
func (a *app) canInspectGaneti(ctx context.Context) bool {
	if a.client.IsRemote() || a.client.FollowsMaster() {
		return false
	}
	if _, _, err := host.NewLocal(a.client.Layout).ReadNames(); err != nil || !status.HasNetwork() {
		return false
	}
	var i wire.Info
	return a.client.GetOnce(ctx, "/2/info", &i) == nil && i.Rolekey.Ready && i.Rolekey.Ganeti != ""
}
