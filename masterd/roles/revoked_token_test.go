package roles_test

import (
	"testing"

	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func TestMachineWithARevokedTokenIsNotPromoted(t *testing.T) {
	l := statetest.New(t)
	token, n := l.Record(2), statetest.Node(2)
	n.Record = token.ID
	l.Do(state.KindJoinTokenCreate, state.JoinTokenCreate{Record: token})
	l.Do(state.KindNodeAdmit, n)
	if ids, _ := roles.PlanPool(l.S); len(ids) != 1 {
		t.Fatalf("%v may be promoted, want the joining node", ids)
	}

	l.Do(state.KindJoinTokenRevoke, state.JoinTokenRevoke{ID: token.ID})
	if ids, _ := roles.PlanPool(l.S); len(ids) != 0 {
		t.Errorf("%v may be promoted, want no node", ids)
	}
}
