package roles_test

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// newMarkedLab returns a cluster that allows RAPI everything. Node 2 is in a scope, and node 3 is
// isolated and in none.
func newMarkedLab(t *testing.T) *statetest.Lab {
	l := statetest.New(t)
	l.Add(2)
	l.Add(3)
	l.Isolate(2, "db")
	l.Isolate(3)
	l.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{RAPIMayPromote: new(true), MasterCapabilityRAPIModifiable: new(true)}})
	dana := state.Admin{Name: "dana", SSH: []cluster.SSHKey{statetest.SSHKey(1, "dana")}, Scope: &state.Scope{Tags: []string{"db"}}}
	l.Do(state.KindAdmin, state.AdminChange{Name: "dana", Set: &dana})
	return l
}

func TestMarkedNodeNeedsRootsConsent(t *testing.T) {
	l := newMarkedLab(t)
	for want, req := range map[string]roles.Modify{
		"RAPI cannot make it master capable": {MasterCapable: new(true), Force: true, RAPI: true},
		"Scoped people were root there":      {MasterCapable: new(true)},
		"is not master capable":              {MasterCandidate: new(true), Force: true},
	} {
		req.Node = "node2"
		if _, err := roles.PlanModify(l.S, req); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	p, err := roles.PlanModify(l.S, roles.Modify{Node: "node2", MasterCapable: new(true), Force: true})
	if err != nil || p.Promotes() || !p.Has(roles.StepIsolation) {
		t.Fatalf("%+v, %v", p, err)
	}
	l.Do(state.KindNodeChange, p.Change(nil))
	if ids, _ := roles.PlanPool(l.S); len(ids) > 0 {
		t.Error("the pool takes it while sessions may be open")
	}
	if _, err := roles.PlanModify(l.S, roles.Modify{Node: "node2", MasterCandidate: new(true)}); err == nil {
		t.Error("it is promoted while sessions may be open")
	}
}

func TestOnlyRootIsolates(t *testing.T) {
	l := newMarkedLab(t)
	for _, req := range []roles.Modify{{MasterCapable: new(true), Offline: new(false)}, {MasterCapable: new(false)}} {
		req.Node, req.RAPI = "node3", true
		p, err := roles.PlanModify(l.S, req)
		if err != nil || p.Has(roles.StepIsolation) {
			t.Fatalf("%+v, %v", p, err)
		}
		p.NewFlags.MasterCandidate = false // the test makes no keys
		l.Do(state.KindNodeChange, p.Change(nil))
		if got := l.S.Node(p.Node).Isolation; got != "" {
			t.Fatalf("isolation %q", got)
		}
	}
	if p, err := roles.PlanModify(l.S, roles.Modify{Node: "node3", MasterCapable: new(false)}); err != nil || p.NoOp() || !p.Change(nil).Isolate {
		t.Errorf("root sets the flag again: %+v, %v", p, err)
	}
}
