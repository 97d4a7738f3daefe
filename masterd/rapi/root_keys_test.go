package rapi_test

import (
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestRootKeys: the same key on several nodes is listed once, a candidate's key is named,
// and what is not known is said. Only the master asks the nodes.
func TestRootKeys(t *testing.T) {
	b := newBench(t, 3)
	b.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(3), Flags: &state.FlagPatch{Offline: new(true)}})
	s, err := b.State()
	if err != nil {
		t.Fatal(err)
	}
	candidates := s.Node(statetest.ID(1)).Keys.SSH[0]
	line := func(k cluster.SSHKey, n int) rpc.RootKey {
		return rpc.RootKey{Key: k, File: "/root/.ssh/authorized_keys", Line: n}
	}
	b.Found = map[cluster.NodeID]rpc.RootKeysReply{
		statetest.ID(1): {Keys: []rpc.RootKey{line(statetest.SSHKey(1, "amy"), 2)}, Problems: []string{"a file is not readable"}},
		statetest.ID(2): {Keys: []rpc.RootKey{line(statetest.SSHKey(1, "amy"), 4), line(candidates, 5)}},
	}
	var got wire.FoundKeys
	b.want("GET", "/2/root-keys", "", &got)
	if len(got.Keys) != 2 || len(got.Problems) != 1 || got.Problems[0].Node != statetest.Name(1) || len(got.Offline) != 1 {
		t.Fatalf("%+v", got)
	}
	for _, k := range got.Keys {
		if own := len(k.Lines) == 1; own != (k.Node == string(statetest.Name(1))) || !own && k.Lines[1].Line != 4 {
			t.Errorf("%+v", k)
		}
	}
	b.Fail(nil, cluster.Errorf(cluster.CodeNotMaster, "another node is the master"))
	if e := b.refuse("GET", "/2/root-keys", "", cluster.CodeNotMaster.HTTPStatus()); e.Reason != cluster.CodeNotMaster {
		t.Errorf("%+v", e)
	}
}
