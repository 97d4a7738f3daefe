package engine

import (
	"context"
	"errors"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/state"
)

// Before its survey, a job waits for the nodes that are merely slow. As soon as any other job is queued,
// it leaves the queue for that, as it does for a survey.

var errJobWaits = errors.New("another job waits")

// listAwaited returns the nodes that would complete the job if they got more time.
func (r *Run) listAwaited() (nodes []cluster.NodeID) {
	if r.LastSpread.AwaitNode == nil || r.hasSkippedWork {
		return nil
	}
	for _, u := range r.ListUnreachable() {
		if n := r.State().NodeByName(cluster.Name(u.Node)); n != nil && r.LastSpread.IsWorthWaiting(n.UUID) && r.table.NeedsOnlyMap(r, n) {
			nodes = append(nodes, n.UUID)
		}
	}
	return nodes
}

// explainSlowNodes sets Answer for the unreachable nodes that are only slow, so that no client reports them
// as down. It must run after the job's last step, because steps send requests to nodes that have an Answer.
func (r *Run) explainSlowNodes() {
	list := slices.Clone(r.ListUnreachable())
	for i, u := range list {
		if slices.Contains(r.LastSpread.Slow, u.Node) {
			list[i].Answer = health.SlowText
			r.Update.Unreachable = &list
		}
	}
}

func (r *Run) awaitSlowNodes(ctx context.Context) {
	task.ForEach(r.listAwaited(), task.Unlimited, func(_ int, node cluster.NodeID) { r.LastSpread.AwaitNode(ctx, node, r.finished) })
}

// awaitInQueue waits for slow nodes. It stops and returns false as soon as another job waits.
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
