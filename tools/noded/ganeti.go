package noded

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/rpc"
	"rolekey/tools/ganeti/host"
)

// checkGanetiLeave returns an error if leaving the cluster would break Ganeti's SSH access to this
// node, because that access depends on Rolekey's keys.
func checkGanetiLeave(ctx context.Context, root string) error {
	at, err := paths.NewLayout(root)
	if err != nil {
		return nil // the later call to noded reports the same error
	}

	local := host.NewLocal(at)
	if _, _, err := local.ReadNames(); local.ReadInstalled() != cluster.GanetiFull || errors.Is(err, host.ErrNoGaneti) {
		return nil
	}

	var status rpc.LocalStatusReply
	if call(ctx, root, http.MethodGet, rpc.LocalStatus, nil, &status) == nil && status.State != "member" {
		return nil // not a member, so the cluster's keys are already gone
	}

	return cluster.Errorf(cluster.CodeConflict, "this is a node of Ganeti, whose ssh works here only with the cluster's keys").
		WithHint("run rolekey ganeti release on Ganeti's master, or remove this node from Ganeti first; if that is not possible: noded leave --yes-do-it")
}

// uninstallGaneti removes the Ganeti hooks, the sync timer and the pinned host keys that Rolekey has
// installed on this machine. Nothing would keep them up to date after the node has left the cluster.
func uninstallGaneti(ctx context.Context, root string) error {
	at, err := paths.NewLayout(root)
	if local := host.NewLocal(at); err == nil && local.ReadInstalled() != "" {
		err = local.Uninstall(ctx)
	}
	if err != nil {
		return fmt.Errorf("remove the hooks, the timer and the pinned host keys of the adoption of Ganeti: %w", err)
	}
	return nil
}
