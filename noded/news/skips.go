package news

import (
	"context"
	"errors"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// A map names only the one before it. So a node that skips a version cannot tell whether the voters have
// gone back to an older state and continued from there, which undoes revocations. It finds out later, by
// asking for the successor of the map that it held. Nothing waits for that, and no answer is no finding.

const (
	// successorMark follows the version in a request for maps, and asks for only the next one. Releases
	// up to 0.5.0 refuse it.
	successorMark = "-next"
	maxSkips      = 4 // that wait for their check
	skipTries     = 4
)

func (f *Feed) noteSkip(old, next *candmap.Verified) {
	if old != nil && next != nil && next.Epoch == old.Epoch && next.Version > old.Version+1 {
		select {
		case f.skipped <- old:
		default:
		}
	}
}

// checkSkips checks each skip until ctx ends.
func (f *Feed) checkSkips(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case left := <-f.skipped:
			for try := range skipTries {
				if task.Pause(ctx, time.Second<<try) != nil || f.checkSuccessor(ctx, left) {
					break
				}
			}
		}
	}
}

// checkSuccessor reports whether asking again is useless.
func (f *Feed) checkSuccessor(ctx context.Context, left *candmap.Verified) (isDone bool) {
	if f.judgeSuccessor(ctx, left, f.findSuccessor(left.At())) || f.awaitChainTurn(ctx) != nil {
		return true
	}
	for _, from := range f.Sources() {
		var got rpc.MapPull
		err := f.callNoded(ctx, from, rpc.MethodMapGet, left.At().String()+successorMark, &got)
		if err == nil && f.judgeSuccessor(ctx, left, got.Maps) {
			return true
		}
		isDone = isDone || err == nil || cluster.CodeOf(err) == cluster.CodeBadFormat
	}
	return isDone
}

// judgeSuccessor reports whether an answer has the signed map after left. If that is of another branch,
// the keeper records the fork.
func (f *Feed) judgeSuccessor(ctx context.Context, left *candmap.Verified, answer []candmap.Envelope) bool {
	if len(answer) != 1 {
		return false
	}
	next, err := candmap.Follow(left, answer[0])
	if errors.As(err, new(*candmap.ForkError)) {
		_ = f.cfg.Keeper.Fill(ctx, answer) // it keeps the evidence, whether or not the chain can use the map
		return true
	}
	return err == nil && next.Previous == left.Hash
}

func (f *Feed) findSuccessor(of cluster.Version) []candmap.Envelope {
	held := f.cfg.Keeper.View().Map
	if held == nil || held.Epoch != of.Epoch || held.Version <= of.Version || held.Version-of.Version > candmap.MaxRecent {
		return nil
	}
	env := held.Envelope
	for range held.Version - of.Version - 1 {
		m, err := candmap.DecodeMap(env.Payload)
		if err != nil {
			return nil
		}
		var isKept bool
		env, isKept = f.cfg.Keeper.FindMap(m.Previous)
		if !isKept {
			return nil
		}
	}
	return []candmap.Envelope{env}
}
