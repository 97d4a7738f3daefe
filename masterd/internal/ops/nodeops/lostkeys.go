package nodeops

import (
	"context"
	"slices"

	"rolekey/internal/remaining"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/state"
)

// MatchLostKeys returns a predicate that selects the remaining-access entries for keys that were
// revoked on node n because n left their owners' scopes. It returns nil if n is nil or there are no
// such keys.
func MatchLostKeys(s *state.State, n *state.Node) func(remaining.Entry) bool {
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

// previewLostKeys adds to a dry run's preview the access that would remain for keys that are revoked on
// node n because n leaves a scope. next is the state that the change would produce.
func previewLostKeys(ctx context.Context, r *engine.Run, next *state.State, n *state.Node) {
	matches := MatchLostKeys(next, n)
	if matches == nil {
		return
	}
	for _, e := range r.Master.PreviewRemaining(ctx, next) {
		if matches(e) {
			r.Preview = append(r.Preview, e)
		}
	}
}
