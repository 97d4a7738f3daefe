package noded

import (
	"context"
	"sync/atomic"
	"time"

	"rolekey/internal/safetext"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/internal/wake"
)

// Limits of the question whether root's authorized keys can be written.
const (
	keyProbePatience = 200 * time.Millisecond // then the caller gets the previous answer
	maxKeyProblem    = 500
)

// keyHealth knows whether noded can write root's authorized keys. It probes the files only
// when somebody asks, and a disk that hangs does not hold the caller.
type keyHealth struct {
	wanted  chan struct{}
	probed  wake.Bell
	problem atomic.Pointer[string]
}

// answerKeyProbes probes the key files each time that findKeyProblem asks for it.
func (m *member) answerKeyProbes(ctx context.Context) error {
	for {
		select {
		case <-m.keyHealth.wanted:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		var problem string
		if err := task.Contain(func() error { return m.checkKeyFiles(ctx) }); err != nil {
			problem = safetext.Shorten(err.Error(), maxKeyProblem)
		}
		m.keyHealth.problem.Store(&problem)
		m.keyHealth.probed.Ring()
	}
}

// findKeyProblem returns why noded cannot write root's authorized keys, or "".
func (m *member) findKeyProblem(ctx context.Context) string {
	probed := m.keyHealth.probed.Wait()
	wake.Poke(m.keyHealth.wanted)
	_ = wake.Pause(ctx, slack.Add(keyProbePatience), probed) // the previous answer is returned then
	return m.keyHealth.recallProblem()
}

func (h *keyHealth) recallProblem() string {
	if p := h.problem.Load(); p != nil {
		return *p
	}
	return ""
}

// findKeyProblem returns why this daemon cannot write root's authorized keys, or "".
func (d *Daemon) findKeyProblem() string {
	if m := d.runningMember(); m != nil && m.view().Map != nil {
		return m.findKeyProblem(context.Background())
	}
	return ""
}
