package roles_test

import (
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// recoverOnFirst returns a cluster that was recovered on node 1. Node 2 was a candidate until then, and
// node 3 had been set offline as a candidate.
func recoverOnFirst(t *testing.T) *statetest.Lab {
	t.Helper()
	l := statetest.New(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelAwaitedPromotion})
	for i := 2; i <= 3; i++ {
		l.Add(i)
		l.Promote(i)
	}
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(3), Flags: &state.FlagPatch{Offline: new(true), MasterCandidate: new(false)}})

	r := state.Revival{Self: statetest.ID(1), Roster: l.S.Roster(), Gossip: cluster.NewSecret(make([]byte, 32)), Issued: l.Now.Add(time.Second)}
	for _, e := range l.S.Chain {
		r.Maps = append(r.Maps, e.Payload)
	}

	var err error
	if l.S, err = state.Recover(l.S, r); err != nil {
		t.Fatal(err)
	}
	return l
}

// No sequence of requests promotes a former candidate, unless one of them asks for just that.
func TestG3FormerCandidateIsNotPromotedInPassing(t *testing.T) {
	yes, no := new(true), new(false)
	for name, c := range map[string]struct {
		node     int
		requests []roles.Modify
	}{
		"it only answers":            {2, nil},
		"offline and online":         {2, []roles.Modify{{Offline: yes}, {Offline: no}}},
		"drained and undrained":      {2, []roles.Modify{{Drained: yes}, {Drained: no}}},
		"maintenance over RAPI":      {2, []roles.Modify{{Drained: yes, RAPI: true}, {Drained: no, Offline: no, RAPI: true}}},
		"a flag that is not a role":  {2, []roles.Modify{{VMCapable: no}}},
		"offline before, and online": {3, []roles.Modify{{Offline: no}}},
	} {
		l := recoverOnFirst(t)
		id := statetest.ID(c.node)
		for _, req := range c.requests {
			req.Node = id.String()
			p, err := roles.PlanModify(l.S, req)
			if err != nil || p.Promotes() {
				t.Fatalf("%s: got %+v, %v; want no promotion", name, p, err)
			}
			l.Do(state.KindNodeChange, p.Change(nil))
		}

		if chosen, _ := roles.PlanPool(l.S); len(chosen) > 0 {
			t.Errorf("%s: the pool is filled with %v", name, chosen)
		}
		if p, err := roles.PlanJoin(l.S, id); err != nil || p.Promotes() {
			t.Errorf("%s: a join plans %+v, %v", name, p, err)
		}
		if p, err := roles.PlanModify(l.S, roles.Modify{Node: id.String(), MasterCandidate: yes}); err != nil || !p.Promotes() {
			t.Errorf("%s: the administrator's promotion plans %+v, %v", name, p, err)
		}
	}
}

func TestFormerCandidateKeepsWaitingAfterAnUnrelatedChange(t *testing.T) {
	l := recoverOnFirst(t)
	p, err := roles.PlanModify(l.S, roles.Modify{Node: statetest.ID(2).String(), VMCapable: new(false)})
	if err != nil {
		t.Fatal(err)
	}

	l.Do(state.KindNodeChange, p.Change(nil))
	if n := l.S.Node(statetest.ID(2)); !n.AwaitsPromotion() {
		t.Errorf("the node no longer awaits its promotion, and so loses its files: %+v", n)
	}
}
