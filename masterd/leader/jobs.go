package leader

import (
	"context"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/internal/voterclocks"
)

// resumePause is the pause between two checks whether the jobs can resume.
const resumePause = 250 * time.Millisecond

// runJobs runs the jobs until the term ends. If no majority stores one of their commits, it waits until
// commits work again, and resumes the jobs as a new master would. Ending the term instead would stop the
// beacons, and no other voter could commit either.
func (l *Leader) runJobs(ctx context.Context) error {
	for {
		err := l.work(ctx)
		if ctx.Err() != nil || cluster.CodeOf(err) != cluster.CodeNoQuorum || voterclocks.IsRefusal(err) {
			return err
		}

		l.cfg.Log.Warn("the jobs wait for a majority of the voters", zap.Error(err))
		if err := l.awaitCommits(ctx); err != nil {
			return err
		}

		// If the voters store entries and still sign nothing, the fault may be this master's.
		if l.checkClock(ctx) != nil {
			_, _ = l.makeFirstBeacon(ctx) // gives a repaired voter time to apply the log
			if err := l.checkClock(ctx); err != nil {
				return err
			}
		}
	}
}

// awaitCommits waits until a new entry is applied. The state then has every command whose proposal has
// timed out. The log does not grow meanwhile.
func (l *Leader) awaitCommits(ctx context.Context) error {
	for {
		if err := task.Pause(ctx, resumePause); err != nil {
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
