package adopt

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/tools/ganeti"
)

// Exit codes of Rolekey's commands.
const (
	// exitPending means that the change is committed but may not have reached all nodes. It is treated
	// as success, because the later login test and "cluster verify" check the outcome.
	exitPending  = 3
	exitNoQuorum = 4
)

const maxComplaint = 2000

// runRolekey runs a rolekey command on m and returns its standard output. If the command fails, the
// error quotes only standard error, because standard output may contain a join token.
func runRolekey(ctx context.Context, m ganeti.Machine, input []byte, args ...string) (string, error) {
	r, err := m.RunRolekey(ctx, input, args...)
	if err != nil || r.Code == 0 || r.Code == exitPending {
		return r.Stdout, err
	}
	return "", explainExit(r, args)
}

func explainExit(r ganeti.Result, args []string) error {
	text := fmt.Sprintf("rolekey %s ended with %d: %s", strings.Join(args[:2], " "), r.Code, safetext.Shorten(strings.TrimSpace(r.Stderr), maxComplaint))
	if r.Code == exitNoQuorum {
		return cluster.Errorf(cluster.CodeNoQuorum, "%s", text)
	}
	return errors.New(text)
}

// findMaster returns the machine of Rolekey's master.
func (s *snapshot) findMaster() (ganeti.Machine, error) {
	if m := s.machines[s.state.Info.Master]; m != nil {
		return m, nil
	}
	return nil, fmt.Errorf("the master of Rolekey, %s, is no node of Ganeti", s.state.Info.Master)
}

func (s *snapshot) runOnMaster(ctx context.Context, input []byte, args ...string) (string, error) {
	m, err := s.findMaster()
	if err != nil {
		return "", err
	}
	return runRolekey(ctx, m, input, args...)
}

// changeCluster runs a command on Rolekey's master, and reads the new state.
func (r *run) changeCluster(ctx context.Context, input []byte, args ...string) error {
	if _, err := r.runOnMaster(ctx, input, args...); err != nil {
		return err
	}
	return r.refreshState(ctx)
}

// visitNodes calls the given function for each node in parallel, and returns all errors joined.
func visitNodes(nodes []node, do func(node) error) error {
	errs := make([]error, len(nodes))
	task.ForEach(nodes, maxParallel, func(i int, n node) {
		if err := do(n); err != nil {
			errs[i] = fmt.Errorf("%s: %w", n.Name, err)
		}
	})
	return errors.Join(errs...)
}

func joinNames(nodes []node) string {
	names := make([]string, len(nodes))
	for i, n := range nodes {
		names[i] = string(n.Name)
	}
	return strings.Join(names, ", ")
}

// describeFor inserts the comma-separated names of nodes into format. It returns "" if nodes is empty.
func describeFor(format string, nodes []node) string {
	if len(nodes) == 0 {
		return ""
	}
	return fmt.Sprintf(format, joinNames(nodes))
}

// describeIf returns the formatted text if needed is true, and "" otherwise.
func describeIf(needed bool, format string, args ...any) string {
	if !needed {
		return ""
	}
	return fmt.Sprintf(format, args...)
}
