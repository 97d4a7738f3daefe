package state_test

import (
	"testing"
	"time"

	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestIssuesThatEndedAreForgotten: a node that asks for certificates for ever does not make
// the list of revoked certificates grow for ever, also if lifetimes are mixed.
func TestIssuesThatEndedAreForgotten(t *testing.T) {
	for name, lives := range map[string][]time.Duration{
		"one lifetime": {24 * time.Hour},
		"mixed":        {24 * time.Hour, time.Hour, time.Hour},
	} {
		l := granting(t)
		const pause = 30 * time.Minute
		for i := range 1000 {
			l.Now = l.Now.Add(pause)
			n := l.S.Node(statetest.ID(2))
			l.Do(state.KindGrantIssue, state.GrantIssue{
				Node: n.UUID, Number: n.NextIssue(), Until: l.Now.Add(lives[i%len(lives)]), List: l.S.GrantsOf(n.UUID).Digest(),
			})
		}
		issued := l.S.Node(statetest.ID(2)).Issued
		live := uint64(0)
		for _, s := range issued.Live {
			live += s.To - s.From + 1
		}
		if valid := uint64(24 * time.Hour / pause); live < valid/uint64(len(lives)) || live > 2*valid {
			t.Errorf("%s: %d issues count as live, in %d spans", name, live, len(issued.Live))
		}
	}
}
