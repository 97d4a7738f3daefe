package rolesync

import (
	"context"
	"fmt"
	"time"

	"rolekey/cluster"
)

func (r *run) submitPromotions(ctx context.Context, nodes []cluster.Name) {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	for _, node := range nodes {
		if job, err := r.submitRole(ctx, promotionJob, node); err != nil {
			r.Open = append(r.Open, newPromotionIssue(node, Describe(err)))
		} else {
			r.pending = append(r.pending, job)
		}
	}
}

// awaitPromotions waits up to limit for the promotion jobs in r.pending, and records their results.
// Jobs whose result is still unknown stay in r.pending.
func (r *run) awaitPromotions(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for ; len(r.pending) > 0; r.pending = r.pending[1:] {
		p := r.pending[0]
		end, err := r.cluster.AwaitJob(ctx, p.ID)
		if err != nil {
			return
		}

		if end.Failure != "" {
			// Ganeti's hook for this node need not report the failed job, because it retries the
			// promotion itself.
			r.unreported.removeNote(p)
			r.Open = append(r.Open, newPromotionIssue(p.Node, end.Failure))
		} else {
			r.Promoted = append(r.Promoted, p.Node)
			r.ended = append(r.ended, endedJob{syncJob: p, JobEnd: end})
		}
	}
}

// finishPromotions waits up to limit for the pending promotion jobs, and cancels any that have not
// finished. Otherwise every later Ganeti hook would wait for them.
func (r *run) finishPromotions(ctx context.Context, limit time.Duration) {
	r.awaitPromotions(ctx, limit)

	ctx, cancel := context.WithTimeout(ctx, cancelLimit)
	defer cancel()

	for _, p := range r.pending {
		if r.cluster.CancelJob(ctx, p.ID) == nil {
			r.unreported.removeNote(p)
			r.Open = append(r.Open, newPromotionIssue(p.Node, fmt.Sprintf("job %d did not end in time, and is canceled", p.ID)))
		} else {
			r.Open = append(r.Open, Issue{
				Node: p.Node,
				Text: fmt.Sprintf("the promotion of %s is not known to have ended: %s", p.Node, r.formatJobCommand("watch", p.ID)),
			})
		}
	}
	r.pending = nil
}

// promoteUnresponsive tries to promote nodes that did not answer the master's last call. If skip is set, it
// only adds an issue for each node to r.Open.
func (r *run) promoteUnresponsive(ctx context.Context, nodes []cluster.Name, skip bool) {
	if !skip {
		r.submitPromotions(ctx, nodes)
		r.finishPromotions(ctx, unresponsiveLimit)
		return
	}
	for _, node := range nodes {
		r.Open = append(r.Open, newPromotionIssue(node, "it does not answer Rolekey's master"))
	}
}
