package engine

import (
	"context"
	"errors"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/health"
	"rolekey/masterd/state"
)

// Before a job asks the nodes which revoked access still works, it waits for nodes that are alive but
// slow to confirm the map. If another job is queued in the meantime, the first job leaves the queue and
// continues to wait in the background, as described in scan.go.

var errJobWaits = errors.New("another job waits")

// listAwaited returns the slow nodes that are worth waiting for: they only need more time to confirm
// the map, and the job has no other work left on them.
func (r *Run) listAwaited() (nodes []cluster.NodeID) {
	if r.LastPropagation.AwaitNode == nil || r.hasSkippedWork {
		return nil
	}
	for _, u := range r.ListUnreachable() {
		if n := r.State().NodeByName(cluster.Name(u.Node)); n != nil && r.LastPropagation.IsWorthWaiting(n.UUID) && r.table.NeedsOnlyMap(r, n) {
			nodes = append(nodes, n.UUID)
		}
	}
	return nodes
}

// explainSlowNodes marks the nodes that are merely slow in the job's list of unreachable nodes, so that
// clients do not report them as down. It does so by setting their Answer field. Call it only after the
// job's last step, because the steps treat a node with an Answer as responsive and would send requests
// to that node.
func (r *Run) explainSlowNodes() {
	list := slices.Clone(r.ListUnreachable())
	for i, u := range list {
		if slices.Contains(r.LastPropagation.Slow, u.Node) {
			list[i].Answer = health.SlowText
			r.Update.Unreachable = &list
		}
	}
}

func (r *Run) awaitSlowNodes(ctx context.Context) {
	task.ForEach(r.listAwaited(), task.Unlimited, func(_ int, node cluster.NodeID) { r.LastPropagation.AwaitNode(ctx, node, r.finished) })
}

// awaitInQueue waits for slow nodes to confirm the map while the job keeps its place in the queue. It
// gives up and returns false as soon as another job is waiting.
func (r *Runner) awaitInQueue(ctx context.Context, run *Run) (complete bool) {
	run.finished = time.Now()
	if len(run.listAwaited()) == 0 {
		return true
	}
	ctx, stop := r.watchState(ctx, errJobWaits, func(s *state.State) bool { return len(listQueue(s)) > 1 })
	defer stop()
	run.awaitSlowNodes(ctx)
	return ctx.Err() == nil
}
