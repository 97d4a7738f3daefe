package mapsync

import (
	"context"
	"errors"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// A map contains the hash of its direct predecessor only. So a node that skips a version cannot tell
// whether the history has forked: the voters may have gone back to an older state and continued from
// there, which undoes revocations. The node checks that in the background, by requesting the direct
// successor of the map that it held. Nothing waits for the check, and a missing answer is not reported
// as a problem.

const (
	// successorMark is a suffix for the version in a request for maps. It asks for only the map that
	// directly follows that version.
	successorMark = "-next"

	maxSkips  = 4 // maximum number of version skips queued for checkSkips
	skipTries = 4
)

func (f *Feed) noteSkip(old, next *candmap.Verified) {
	if old != nil && next != nil && next.Epoch == old.Epoch && next.Version > old.Version+1 {
		select {
		case f.skipped <- old:
		default:
		}
	}
}

// checkSkips checks for a fork in the map history each time this node has skipped a version. It runs
// until ctx is done.
func (f *Feed) checkSkips(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case left := <-f.skipped:
			for try := range skipTries {
				if task.Pause(ctx, time.Second<<try, nil) != nil || f.checkSuccessor(ctx, left) {
					break
				}
			}
		}
	}
}

// checkSuccessor looks for the direct successor of the given map, locally and then on the candidates.
// It uses the successor to check whether the map history has forked. It returns false if no candidate
// answered, so that a retry is worthwhile.
func (f *Feed) checkSuccessor(ctx context.Context, left *candmap.Verified) (isDone bool) {
	if f.judgeSuccessor(ctx, left, f.findSuccessor(left.At())) || f.delayChainRequest(ctx) != nil {
		return true
	}
	for _, from := range f.Sources() {
		var got rpc.MapPull
		err := f.callNoded(ctx, from, rpc.MethodMapGet, left.At().String()+successorMark, &got)
		if err == nil && f.judgeSuccessor(ctx, left, got.Maps) {
			return true
		}
		isDone = isDone || err == nil
	}
	return isDone
}

// judgeSuccessor reports whether the answer consists of one validly signed map whose version directly
// follows that of the argument "left". If the newer map does not descend from the older one, the
// history has forked, and candmap.Keeper records the fork.
func (f *Feed) judgeSuccessor(ctx context.Context, left *candmap.Verified, answer []candmap.Envelope) bool {
	if len(answer) != 1 {
		return false
	}
	next, err := candmap.Follow(left, answer[0])
	if errors.As(err, new(*candmap.ForkError)) {
		// Fill stores the evidence of the fork even if it cannot add the map to the chain, so its error
		// is ignored.
		_ = f.cfg.Keeper.Fill(ctx, answer)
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
