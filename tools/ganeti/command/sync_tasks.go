package command

import (
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/rolesync"
)

// isNodeHook reports whether sync is running as the hook of a Ganeti command that adds, modifies or
// removes a node.
func (s *syncRun) isNodeHook() bool {
	return s.hook && strings.HasPrefix(os.Getenv("GANETI_HOOKS_PATH"), "node-")
}

// findTarget returns the node that Ganeti is adding, modifying or removing. It returns the zero value
// if sync is not running as the hook of such a command.
func (s *syncRun) findTarget() rolesync.Target {
	if !s.isNodeHook() {
		return rolesync.Target{}
	}
	return rolesync.Target{Name: cluster.Name(os.Getenv("GANETI_OP_TARGET")), IsAdded: os.Getenv("GANETI_HOOKS_PATH") == "node-add"}
}

// listTargetTasks returns what the administrator still has to do for the node that Ganeti is adding,
// modifying or removing. It queries only the local masterd. The result is nil if the query fails, or if
// masterd's state may be outdated. "rolekey ganeti status" reports any task that is missed here.
func (s *syncRun) listTargetTasks(ctx context.Context, cfg ganeti.Config) []string {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	v, confirmed, err := s.node.ObserveHere(ctx)
	if err != nil || !confirmed {
		return nil
	}
	return rolesync.ListNodeTasks(cfg, v, s.findTarget().Name)
}

// reportTasks prints what the administrator still has to do. In a hook, it records the tasks as
// problems instead, so that the hook fails, because Ganeti shows only the output of failed hooks.
func (s *syncRun) reportTasks(tasks []string) {
	for _, text := range tasks {
		if !s.hook {
			s.printData("To do: %s", text)
		} else if line := "to do: " + text; !slices.Contains(s.open, text) && !slices.Contains(s.open, line) {
			s.open = append(s.open, line)
		}
	}
}
