package command

import (
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/tools/internal/ganeti"
	"rolekey/tools/internal/ganeti/rolesync"
)

// isNodeHook reports whether Ganeti is adding, modifying or removing a node.
func (s *syncRun) isNodeHook() bool {
	return s.hook && strings.HasPrefix(os.Getenv("GANETI_HOOKS_PATH"), "node-")
}

// findTarget returns the node that Ganeti's command is about, or the zero value outside a node hook.
func (s *syncRun) findTarget() rolesync.Target {
	if !s.isNodeHook() {
		return rolesync.Target{}
	}
	return rolesync.Target{Name: cluster.Name(os.Getenv("GANETI_OP_TARGET")), IsAdded: os.Getenv("GANETI_HOOKS_PATH") == "node-add"}
}

// listTargetTasks returns the tasks for the node that Ganeti's command is about. It asks only this
// node's masterd; status reports the rest.
func (s *syncRun) listTargetTasks(ctx context.Context, cfg ganeti.Config) []string {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	v, confirmed, err := s.node.ObserveHere(ctx)
	if err != nil || !confirmed {
		return nil
	}
	return rolesync.ListNodeTasks(cfg, v, s.findTarget().Name)
}

// reportTasks says what root has to do. Only a hook fails for that, because Ganeti shows no other output.
func (s *syncRun) reportTasks(tasks []string) {
	for _, text := range tasks {
		if !s.hook {
			s.printData("To do: %s", text)
		} else if line := "to do: " + text; !slices.Contains(s.open, text) && !slices.Contains(s.open, line) {
			s.open = append(s.open, line)
		}
	}
}
