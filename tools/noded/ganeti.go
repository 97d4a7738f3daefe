package noded

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/tools/internal/ganeti/host"
)

// checkGanetiLeave refuses to let a member leave while Ganeti's ssh reaches it only with the cluster's keys.
func checkGanetiLeave(ctx context.Context, root string) error {
	at, err := layout(root)
	if err != nil {
		return nil // the call to the daemon reports it
	}
	local := host.NewLocal(at)
	if _, _, err := local.ReadNames(); local.ReadInstalled() != cluster.GanetiFull || errors.Is(err, host.ErrNoGaneti) {
		return nil
	}
	var status rpc.StatusReply
	if call(ctx, root, http.MethodGet, rpc.LocalStatus, nil, &status) == nil && status.State != "member" {
		return nil // it has lost those keys already
	}
	return cluster.Errorf(cluster.CodeConflict, "this is a node of Ganeti, whose ssh works here only with the cluster's keys").
		WithHint("run rolekey ganeti release on Ganeti's master, or remove this node from Ganeti first; if that is not possible: noded leave --yes-do-it")
}

// uninstallGaneti removes the hooks, the timer and the pins, which nothing keeps current after a leave.
func uninstallGaneti(ctx context.Context, root string) error {
	at, err := layout(root)
	if local := host.NewLocal(at); err == nil && local.ReadInstalled() != "" {
		err = local.Uninstall(ctx)
	}
	if err != nil {
		return fmt.Errorf("remove the hooks, the timer and the pinned host keys of the adoption of Ganeti: %w", err)
	}
	return nil
}
