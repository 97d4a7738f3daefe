package rapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func listRoots(got wire.RootAccess) (text string) {
	for _, e := range got.Entries {
		text += fmt.Sprintf("%s %t %s %s; ", e.Name, e.Root, e.Reason, e.Selector)
	}
	return text
}

func TestRootAccess(t *testing.T) {
	b := newBench(t, 4)
	b.AddScopedPeople()
	b.Do(state.KindAdmin, state.AdminChange{Name: "eve", Set: &state.Admin{Name: "eve", SSH: []cluster.SSHKey{statetest.SSHKey(22, "eve")}, Until: statetest.Epoch}})
	head := b.state().Head().Version
	b.Confirm(rapi.NodeStatus{Node: statetest.ID(2), Version: head, Reachable: true}, rapi.NodeStatus{Node: statetest.ID(3), Version: cluster.Version{Epoch: 1, Version: 1}})
	const alice, others = "alice true no-scope ; ", "eve false expired ; node1.lab.test true master ; "
	for node, want := range map[string][2]string{
		"node2": {alice + "dana true scope tag:db; " + others, ""},
		"node3": {alice + "dana false master-capable tag:db; " + others, "has confirmed map 1.1 "},
		"node4": {alice + others, "has not confirmed"},
	} {
		var got wire.RootAccess
		b.want("GET", "/2/nodes/"+node+"/root-access", "", &got)
		if listRoots(got) != want[0] || got.Current != (want[1] == "") || !strings.Contains(got.Problem, want[1]) {
			t.Errorf("%s: %s%s", node, listRoots(got), got.Problem)
		}
	}
	b.refuse("GET", "/2/nodes/nosuch/root-access", "", http.StatusNotFound)
}

func TestRootAccessFollowsReach(t *testing.T) {
	b := newBench(t, 2)
	b.Promote(2)
	for reach, want := range map[cluster.SSHReach]int{cluster.ReachCandidates: 2, cluster.ReachMaster: 1} {
		b.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{SSHReach: &reach}})
		var got wire.RootAccess
		if b.want("GET", "/2/nodes/node2/root-access", "", &got); len(got.Entries) != want {
			t.Errorf("%s: %s", reach, listRoots(got))
		}
	}
}

func TestScopeRoutes(t *testing.T) {
	b := newBench(t, 3)
	b.AddScopedPeople()
	var scope wire.Scope
	if b.want("GET", "/2/administrators/dana/scope", "", &scope); fmt.Sprint(scope.Nodes) != "[node2.lab.test]" || len(scope.Excluded) != 1 {
		t.Errorf("%+v", scope)
	}
	b.refuse("GET", "/2/administrators/alice/scope", "", http.StatusNotFound)
	var m wire.Map
	if b.want("GET", "/2/map", "", &m); fmt.Sprint(m.MinRSABits, m.Scopes) != "3072 &{[node2.lab.test] [{1 1}]}" {
		t.Errorf("%d %+v", m.MinRSABits, m.Scopes)
	}
	set := wire.AdministratorSet{Permission: cluster.PermissionWrite, CSR: makePersonCSR(t), Days: 1}
	if e := b.refuse("PUT", "/2/administrators/dana", body(t, set), http.StatusConflict); !strings.Contains(e.Hint, "--permission read") {
		t.Errorf("%+v", e)
	}
}

func TestScopesNeedThePermissionAdmin(t *testing.T) {
	rapi.FastHashes(t)
	r := newRemote(t, 4)
	r.AddScopedPeople()
	r.user("write", "password of write", cluster.PermissionWrite)
	r.user("admin", "password of admin", cluster.PermissionAdmin)
	for path, status := range map[string]int{
		"/2/nodes/node2/root-access": http.StatusForbidden, "/2/administrators/dana/scope": http.StatusForbidden, "/ui/root-access?node=node2": http.StatusForbidden,
		"/2/map": http.StatusOK, "/ui/status": http.StatusOK,
	} {
		if w := r.page("GET", path, "write"); w.Code != status || strings.Contains(w.Body.String(), "dana") {
			t.Errorf("%s: %d %s", path, w.Code, w.Body)
		}
	}
	for path, want := range map[string]string{"/ui/root-access?node=node2": "the scope has tag:db", "/ui/status": "root on 1 of 4 nodes: tag:db (1 selected, but excluded)"} {
		if text := r.page("GET", path, "admin").Body.String(); !strings.Contains(text, want) {
			t.Errorf("%s: %s", path, text)
		}
	}
}
