package jobs

import (
	"context"
	"slices"

	"rolekey/internal/report/remaining"
	"rolekey/masterd/engine"
	"rolekey/masterd/state"
)

// matchLostKeys returns a filter for the list of remaining access. When node n drops out of the set of
// nodes that a person may access, that person's keys are revoked on n. The filter selects the entries
// about such keys. It is nil if n is nil or there are no such keys.
func matchLostKeys(s *state.State, n *state.Node) func(remaining.Entry) bool {
	if n == nil {
		return nil
	}

	lost := map[string]bool{}
	for _, k := range s.Revocations.ListPartialOn(n.UUID) {
		lost[k.Fingerprint] = true
	}
	if len(lost) == 0 {
		return nil
	}

	return func(e remaining.Entry) bool {
		isHere := string(e.Node) == string(n.Name) || e.Reason == remaining.OtherSource
		return isHere && slices.ContainsFunc(e.Keys, func(key string) bool { return lost[key] })
	}
}

// previewLostKeys extends the preview of a dry run. If the change takes node n out of a person's scope,
// that person's keys are revoked on n. previewLostKeys adds the ways in which those keys might still
// work. The argument next is the state that the change would produce.
func previewLostKeys(ctx context.Context, r *engine.Run, next *state.State, n *state.Node) {
	matches := matchLostKeys(next, n)
	if matches == nil {
		return
	}
	for _, e := range r.Master.PreviewRemaining(ctx, next) {
		if matches(e) {
			r.Preview = append(r.Preview, e)
		}
	}
}
