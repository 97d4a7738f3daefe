package access

import (
	"fmt"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// The master builds several assessments for each demotion, so their indexes must not grow step by step.
func TestAssessmentAllocatesIndexesOnce(t *testing.T) {
	l := statetest.New(t)
	countAllocations := func(records int) float64 {
		in := Input{State: l.S, Now: l.Now}
		for i := range records {
			in.Revocations.Keys = append(in.Revocations.Keys, state.RevokedKey{
				Holder:      remaining.Holder{Kind: remaining.Node, Name: "node2"},
				Credential:  []remaining.Credential{remaining.SSHKey, remaining.Certificate}[i%2],
				Fingerprint: fmt.Sprint(i),
				Version:     cluster.Version{Epoch: 1, Version: uint64(i / 2)},
			})
		}
		return testing.AllocsPerRun(5, func() { newAssessment(in) })
	}

	const forLargeMap = 30 // Go allocates a large map in several parts
	if few, full := countAllocations(2), countAllocations(state.MaxNodeKeys); full > few+forLargeMap {
		t.Errorf("%v allocations for a full list, and %v for two records", full, few)
	}
}
