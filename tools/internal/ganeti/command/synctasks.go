package command

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/tools/internal/ganeti"
	"rolekey/tools/internal/ganeti/rolesync"
)

// The timer may copy a change before Ganeti has started the hook. It then leaves its tasks in a file,
// so that Ganeti's command still prints them.
const (
	tasksFile   = "ganeti-tasks"
	maxTasksAge = time.Minute
)

// isNodeHook reports whether Ganeti is adding, modifying or removing a node.
func (s *syncRun) isNodeHook() bool {
	return s.hook && strings.HasPrefix(os.Getenv("GANETI_HOOKS_PATH"), "node-")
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
	return rolesync.ListNodeTasks(cfg, v, cluster.Name(os.Getenv("GANETI_OP_TARGET")))
}

// reportTasks says what root has to do. Only a hook fails for that, because Ganeti shows no other output.
func (s *syncRun) reportTasks(tasks []string) {
	path := filepath.Join(s.layout.RunDir(), tasksFile)
	if s.isNodeHook() {
		tasks = append(takeTasks(path), tasks...)
	} else if s.timer && len(tasks) > 0 {
		_ = atomicfile.Write(path, []byte(strings.Join(tasks, "\n")), atomicfile.Derived(0o600)) // the journal has them, too
	}
	for _, text := range tasks {
		if !s.hook {
			s.printData("To do: %s", text)
		} else if line := "to do: " + text; !slices.Contains(s.open, text) && !slices.Contains(s.open, line) {
			s.open = append(s.open, line)
		}
	}
}

// takeTasks removes the timer's file, and returns its tasks if they are recent.
func takeTasks(path string) []string {
	info, err := os.Stat(path)
	if err != nil {
		return nil
	}
	text, err := atomicfile.ReadSmall(path)
	_ = os.Remove(path) // otherwise it expires
	if err != nil || time.Since(info.ModTime()) > maxTasksAge {
		return nil
	}
	return strings.Split(string(text), "\n")
}
