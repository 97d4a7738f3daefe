package leader

import (
	"context"

	"go.uber.org/zap"

	"rolekey/internal/task"
)

// runEach runs duties one after another. One that panics is logged, and the others go on.
// Otherwise every master would resign because of the same state.
func (l *Leader) runEach(ctx context.Context, duties ...func(context.Context)) {
	for _, duty := range duties {
		if err := task.ContainFunc(func() { duty(ctx) }); err != nil {
			l.cfg.Log.Error("a duty of the master has failed", zap.Error(err))
		}
	}
}
