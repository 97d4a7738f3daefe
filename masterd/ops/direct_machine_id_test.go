package ops

import (
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// Node 1 had one machine. Node 2 had one that was replaced, and a second one that was installed twice.
func TestG4MachineIDNamesOneMachine(t *testing.T) {
	one, two := statetest.ID(1), statetest.ID(2)
	replaced := remaining.DeriveMachineID(two, 1)
	s := &state.State{Removed: []state.Tombstone{{UUID: one, Incarnation: 1}, {UUID: replaced, Incarnation: 1}, {UUID: two, Incarnation: 3}}}

	for name, c := range map[string]struct {
		id   string
		want cluster.NodeID // zero if the ID must be refused
	}{
		"only machine":                {remaining.IdentifyInstallation(one, 1), one},
		"only machine, by its node":   {remaining.IdentifyMachine(one), one},
		"replaced machine":            {remaining.IdentifyInstallation(two, 1), replaced},
		"last machine":                {remaining.IdentifyInstallation(two, 3), two},
		"earlier installation":        {id: remaining.IdentifyInstallation(two, 2)},
		"either machine, by its node": {id: remaining.IdentifyMachine(two)},
	} {
		command, _, err := PlanDismissal(s, nil, []string{c.id})
		if isRefused := err != nil; isRefused != c.want.IsZero() {
			t.Errorf("%s: got the error %v, want a refusal: %t", name, err, c.want.IsZero())
		} else if !isRefused {
			got := command.Body().(state.RemainingDismiss).IDs
			if want := remaining.IdentifyMachine(c.want); len(got) != 1 || got[0] != want {
				t.Errorf("%s: the state stores %q, want %s", name, got, want)
			}
		}
	}
}
