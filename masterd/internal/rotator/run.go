package rotator

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/masterd/internal/rotation"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// Times of the work in the background.
const (
	shortestPause = 20 * time.Millisecond
	pausePerNode  = 100 * time.Microsecond
	shortPause    = time.Second      // while a deadline runs, and after an error
	longestPause  = 10 * time.Second // between two questions to a node that is awaited
	idlePause     = time.Minute      // between two looks at the age of the roots
	jobPatience   = 10 * time.Second // for which a step lets jobs go first
)

// background is what Run remembers between its rounds.
type background struct {
	*Driver
	commit Commit
	log    *zap.Logger

	head     cluster.Version
	changed  time.Time // when head became the newest map
	nextAsk  time.Time
	deferred time.Time // since when a step lets jobs go first; zero: none does
	loading  loading
	trouble  string // the last error, which is logged once
}

// Run continues all rotations until ctx ends. watch returns a channel that the next change of the
// state closes.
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
		if err := task.Pause(ctx, least); err != nil {
			return err
		}
		if err := wake.Pause(ctx, pause-least, changed); err != nil {
			return err
		}
	}
}

// runRound asks and commits what is due. It returns when to look again, unless the state changes.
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

// planStep plans, and lets the phases last whose services may still be loading their files.
func (b *background) planStep(in rotation.Input) rotation.Plan {
	b.loading = b.loading.follow(in)
	in.Order = b.loading.makeOrder()
	return b.makePlan(in)
}

// choosePause returns the time until the next questions. It grows with the time of waiting.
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
	if taken.Change == nil { // raft does not report when it has removed a server
		b.askNodes(ctx, taken.Ask)
		return b.choosePause(taken)
	}
	b.deferred = time.Time{}
	return 0
}

// yieldsToJobs reports whether a step must wait for the jobs. A job waits for the services to follow
// all that changes while it runs, so a step would delay it and could change its exit code. Only a
// job that takes a role away is awaited without a limit.
func (b *background) yieldsToJobs() bool {
	if b.deferred.IsZero() {
		b.deferred = time.Now()
	}
	for j := range b.c.State().ActiveJobs() {
		takesRole := slices.ContainsFunc(j.Ops, func(op json.RawMessage) bool { return opcode.ParseRequest(op).TakesRole() })
		if time.Since(b.deferred) < jobPatience || (takesRole && j.HasCommitted()) {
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
