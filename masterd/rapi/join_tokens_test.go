package rapi_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestRAPIAdmissionsPromoteNobody: where RAPI may not promote, no join token
// made over it leads to a candidate, nor changes what may be one.
func TestRAPIAdmissionsPromoteNobody(t *testing.T) {
	rapi.FastHashes(t)
	for _, c := range []struct {
		promote, capable bool // what RAPI may
		name, fields     string
		status           int
	}{
		{true, false, "node9.lab.test", "", 200},
		{true, false, "node9.lab.test", `,"master_capable":true`, 200},
		{false, false, "node9.lab.test", "", 403},
		{false, true, "node9.lab.test", `,"master_capable":true`, 403},
		{false, false, "node9.lab.test", `,"master_capable":false`, 200},
		{false, false, "node2.lab.test", `,"readd":true`, 403},
		{false, false, "node2.lab.test", `,"readd":true,"master_capable":false`, 403},
		{false, true, "node2.lab.test", `,"readd":true,"master_capable":false`, 200},
		{false, false, "node3.lab.test", `,"readd":true`, 200}, // it is not capable
		{true, false, "node3.lab.test", `,"readd":true,"master_capable":true`, 403},
		{true, true, "node3.lab.test", `,"readd":true,"master_capable":true`, 200},
	} {
		r := newRemote(t, 3)
		r.user("root", "the password", cluster.PermissionAdmin)
		s, _ := r.State()
		r.Do(state.KindNodeChange, state.NodeChange{Node: s.NodeByName("node3.lab.test").UUID, Flags: &state.FlagPatch{MasterCapable: new(false)}})
		r.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{
			RAPIMayPromote: &c.promote, MasterCapabilityRAPIModifiable: &c.capable,
		}})
		body := fmt.Sprintf(`{"name":%q%s}`, c.name, c.fields)
		if w := r.call("POST", "/2/admissions", body, "root", "the password"); w.Code != c.status {
			t.Errorf("%+v: %d: %s", c, w.Code, w.Body)
		}
		var any struct{}
		r.want("POST", "/2/admissions", body, &any) // local root may
	}
}

// TestRAPICannotAdmitAMarkedNodeAsCapable, whatever the settings allow.
func TestRAPICannotAdmitAMarkedNodeAsCapable(t *testing.T) {
	rapi.FastHashes(t)
	r, id := newRemote(t, 2), statetest.ID(2)
	r.user("root", "the password", cluster.PermissionAdmin)
	r.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{RAPIMayPromote: new(true), MasterCapabilityRAPIModifiable: new(true)}})
	r.Do(state.KindAdmin, state.AdminChange{Name: "dana", Set: &state.Admin{
		Name: "dana", SSH: []cluster.SSHKey{statetest.SSHKey(1, "dana")}, Scope: &state.Scope{Nodes: []cluster.NodeID{id}},
	}})
	r.Do(state.KindNodeChange, state.NodeChange{Node: id, Flags: &state.FlagPatch{MasterCapable: new(false)}, Isolate: true})
	s, _ := r.State()
	r.Do(state.KindNodeIsolation, state.NodeIsolation{Node: id, Serial: s.Node(id).Serial})
	for _, readd := range []bool{true, false} {
		if !readd {
			r.Do(state.KindNodeRemove, state.NodeRemove{Node: id})
		}
		for capable, status := range map[string]int{"true": 409, "null": 200} {
			body := fmt.Sprintf(`{"name":"node2.lab.test","readd":%t,"master_capable":%s}`, readd, capable)
			if w := r.call("POST", "/2/admissions", body, "root", "the password"); w.Code != status {
				t.Errorf("%s: %d: %s", body, w.Code, w.Body)
			}
		}
	}
}

// The token of the first attempt is lost with its answer, and must not stay valid.
func TestRetriedAdmissionLeavesOneToken(t *testing.T) {
	const id, body = "6ba7b810-9dad-11d1-80b4-00c04fd430c8", `{"name":"node9.lab.test"}`
	b := newInputBench(t)
	b.send("POST", "/2/admissions", body, rpc.RequestIDHeader, id)
	got := b.send("POST", "/2/admissions", body, rpc.RequestIDHeader, id, wire.RepeatedHeader, "1")

	var retried wire.Admitted
	if err := json.Unmarshal([]byte(got.text), &retried); err != nil || retried.Token == "" {
		t.Fatalf("got %d %s, want a token", got.status, got.text)
	}

	var valid []cluster.UUID
	for _, rec := range b.state().LiveJoinTokens(b.Now()) {
		if rec.Name == "node9.lab.test" {
			valid = append(valid, rec.ID)
		}
	}
	if len(valid) != 1 || valid[0] != retried.JoinToken.ID {
		t.Errorf("got the valid tokens %v, want only %v", valid, retried.JoinToken.ID)
	}
}
