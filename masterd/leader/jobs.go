package leader

import (
	"context"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/stall"
)

// resumePause is the interval at which awaitCommits checks whether raft can commit again.
const resumePause = 250 * time.Millisecond

// runJobs runs the job queue until the term ends. If a job's commit fails for lack of a raft majority,
// runJobs waits until commits work again and then resumes the jobs as a new master would. This master
// stays in place meanwhile: stepping down would stop the beacons, and no other voter could commit
// either.
func (l *Leader) runJobs(ctx context.Context) error {
	for {
		err := l.work(ctx)
		if ctx.Err() != nil || cluster.CodeOf(err) != cluster.CodeNoQuorum || stall.IsClockRefusal(err) {
			return err
		}

		l.cfg.Log.Warn("the jobs wait for a majority of the voters", zap.Error(err))
		if err := l.awaitCommits(ctx); err != nil {
			return err
		}

		// Commits work again. If the voters still do not accept this master's time, the fault may lie
		// with this master, so end the term.
		if l.checkClock(ctx) != nil {
			// Call makeFirstBeacon for its retries, which give a voter that has just come back time to
			// apply the raft log.
			_, _ = l.makeFirstBeacon(ctx)
			if err := l.checkClock(ctx); err != nil {
				return err
			}
		}
	}
}

// awaitCommits waits until raft can commit and apply a new entry. The state then includes every command
// whose proposal had timed out. After a failed attempt it waits for the pending entries instead of
// adding more, so the log does not keep growing.
func (l *Leader) awaitCommits(ctx context.Context) error {
	for {
		if err := task.Pause(ctx, resumePause, nil); err != nil {
			return err
		}
		if err := l.cfg.Raft.Barrier(ctx); cluster.CodeOf(err) != cluster.CodeNoQuorum {
			return err
		}

		end := l.cfg.Raft.End()
		if err := task.Until(ctx, resumePause, func() (bool, error) { return l.cfg.Raft.Passed(end), nil }); err != nil {
			return err
		}
	}
}
