package rotator

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/opcode"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/state"
)

// Intervals and timeouts of the background loop in Run.
const (
	shortestPause = 20 * time.Millisecond
	pausePerNode  = 100 * time.Microsecond
	shortPause    = time.Second      // interval after an error, or while a timeout is running
	longestPause  = 10 * time.Second // longest interval between queries to a lagging node
	idlePause     = time.Minute      // interval between checks of the root certificates' age
	maxJobWait    = 10 * time.Second // how long a rotation step waits for active jobs to finish
)

// background holds the state that Run keeps between iterations of its loop.
type background struct {
	*Driver
	commit Commit
	log    *zap.Logger

	head     cluster.Version
	changed  time.Time // when the version of the newest map last changed
	nextAsk  time.Time
	deferred time.Time // when a step began to wait for jobs; zero if no step is waiting
	loading  loading
	trouble  string // the last error, which is logged once
}

// Run advances the rotations of all service CAs until ctx is done. watch must return a channel that is
// closed on the next change of the cluster state.
func (d *Driver) Run(ctx context.Context, watch func() <-chan struct{}, commit Commit, log *zap.Logger) error {
	b := &background{Driver: d, commit: commit, log: log}
	for {
		changed := watch()
		pause := shortPause
		if bug := task.ContainFunc(func() { pause = b.runRound(ctx) }); bug != nil {
			b.logTrouble(ctx, bug)
		}

		least := shortestPause + time.Duration(len(d.c.State().Nodes))*pausePerNode
		if b.trouble != "" {
			least = shortPause
		}
		if err := task.Pause(ctx, least, nil); err != nil {
			return err
		}
		if err := task.Pause(ctx, pause-least, changed); err != nil {
			return err
		}
	}
}

// runRound performs one iteration of Run: it queries the nodes if necessary, and commits a rotation
// step if one is possible. It returns how long to sleep, unless the state changes first.
func (b *background) runRound(ctx context.Context) time.Duration {
	in := b.observe()
	p := b.planStep(in)
	if len(p.Rotations) == 0 {
		b.forgetAnswers()
		b.deferred = time.Time{}
		b.trouble = ""
		b.loading = nil
		return idlePause
	}

	if head := in.State.Head().Version; head != b.head {
		b.head = head
		b.changed = time.Now()
		b.nextAsk = time.Time{}
	}

	if p.Change == nil && !time.Now().Before(b.nextAsk) {
		b.askNodes(ctx, p.Ask)
		p = b.planStep(b.observe())
		b.nextAsk = time.Now().Add(b.choosePause(p))
	}

	if p.Change == nil {
		b.deferred = time.Time{}
		b.trouble = ""
		return b.loading.shortenPause(time.Until(b.nextAsk))
	}
	return b.tryStep(ctx, p)
}

// planStep returns the current rotation plan. It holds back the CAs whose services may still be loading
// their files.
func (b *background) planStep(in rotation.Input) rotation.Plan {
	b.loading = b.loading.follow(in)
	in.Order = b.loading.makeOrder()
	return b.makePlan(in)
}

// choosePause returns the delay before the nodes are queried again. The delay grows with the time since
// the map last changed.
func (b *background) choosePause(p rotation.Plan) time.Duration {
	longest := longestPause
	if len(p.Delaying) > 0 {
		longest = shortPause
	}
	return min(time.Since(b.changed)/8, longest)
}

func (b *background) tryStep(ctx context.Context, p rotation.Plan) time.Duration {
	if p.Change.Step != state.AuthoritiesFinish && b.yieldsToJobs() {
		return shortPause
	}
	taken, err := b.takeStep(ctx, b.loading.makeOrder(), b.commit)
	b.logTrouble(ctx, err)
	if taken.Change == nil {
		// The step may be waiting for raft to remove a former candidate. Keep polling, because raft
		// gives no notification of that.
		b.askNodes(ctx, taken.Ask)
		return b.choosePause(taken)
	}
	b.deferred = time.Time{}
	return 0
}

// yieldsToJobs reports whether a rotation step must wait for the active jobs. A job waits until the
// services have loaded every change that was made during the job. A rotation step would therefore delay
// the job, and could change the job's exit code.
//
// A step normally waits at most maxJobWait. That limit does not apply while an active job has committed
// the revocation of a node's role.
func (b *background) yieldsToJobs() bool {
	if b.deferred.IsZero() {
		b.deferred = time.Now()
	}
	for j := range b.c.State().ActiveJobs() {
		takesRole := slices.ContainsFunc(j.Ops, func(op json.RawMessage) bool { return opcode.ParseRequest(op).TakesRole() })
		if time.Since(b.deferred) < maxJobWait || (takesRole && j.HasCommitted()) {
			return true
		}
	}
	return false
}

func (b *background) logTrouble(ctx context.Context, err error) {
	was := b.trouble
	b.trouble = ""
	if err != nil {
		b.trouble = err.Error()
	}
	if b.trouble != was && err != nil && ctx.Err() == nil {
		b.log.Warn("the rotation of an authority for services cannot continue yet", zap.Error(err))
	}
}
