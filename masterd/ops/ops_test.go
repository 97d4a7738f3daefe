package ops

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// checkEncoding compares a request with the form in which the releases store it.
func checkEncoding[R any](t *testing.T, j *Job[R], req R, o opcode.Options, summary, body string) {
	t.Helper()
	op, err := j.Encode(req, o)
	if err != nil || string(op.Body) != body || op.Summary != summary {
		t.Errorf("%s is encoded as %s, %s, %v; want %s, %s", j.ID, op.Summary, op.Body, err, summary, body)
	}
	if got, err := j.Decode(op.Body); err != nil || !reflect.DeepEqual(got, req) || opcode.ParseOptions(op.Body) != o {
		t.Errorf("%s is decoded as %+v, %v; want %+v", op.Body, got, err, req)
	}
}

func TestRequestsKeepTheirStoredForm(t *testing.T) {
	node, none := NodeRequest{Node: "n2"}, opcode.Options{}
	checkEncoding(t, NodeSetParams, NodeModifyRequest{NodeRequest: node, NodeModify: wire.NodeModify{Offline: new(true)}}, opcode.Options{RAPI: true}, "NODE_SET_PARAMS(n2)",
		`{"OP_ID":"OP_NODE_SET_PARAMS","auto_promote":false,"force":false,"node_name":"n2","offline":true,"rapi":true}`)
	checkEncoding(t, NodeRemove, NodeRemoveRequest{NodeRequest: node}, opcode.Options{DryRun: true, NoRotate: true}, "NODE_REMOVE(n2)",
		`{"OP_ID":"OP_NODE_REMOVE","dry_run":true,"no_rotate":true,"node_name":"n2"}`)
	checkEncoding(t, NodeRename, NodeRenameRequest{node, wire.NodeRename{NewName: "n3"}}, none, "NODE_RENAME(n2)",
		`{"OP_ID":"OP_NODE_RENAME","new_name":"n3","node_name":"n2"}`)
	checkEncoding(t, TagsDel, wire.Tags{Kind: TagsOfCluster, Tags: []string{"a"}}, none, "TAGS_DEL(cluster)",
		`{"OP_ID":"OP_TAGS_DEL","kind":"cluster","name":"","tags":["a"]}`)
	checkEncoding(t, ClusterAdmin, AdminRequest{Name: "bob", Remove: true}, none, "CLUSTER_ADMIN(bob)",
		`{"OP_ID":"OP_CLUSTER_ADMIN","name":"bob","remove":true}`)
	checkEncoding(t, ClusterLock, LockRequest{On: new(false)}, none, "CLUSTER_LOCK(off)", `{"OP_ID":"OP_CLUSTER_LOCK","on":false}`)
	checkEncoding(t, ClusterRenewCrypto, RenewRequest{Renew: wire.Renew{GossipKey: true}, AfterRemoval: true}, none, "CLUSTER_RENEW_CRYPTO(gossip key)",
		`{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO","after_removal":true,"new_gossip_key":true}`)
	checkEncoding(t, ClusterSSHKeys, NoRequest{}, none, "CLUSTER_SSH_KEYS", `{"OP_ID":"OP_CLUSTER_SSH_KEYS"}`)
}

func TestNeedsRiseWithRequest(t *testing.T) {
	moves := NodeModifyRequest{NodeModify: wire.NodeModify{Addresses: []string{"192.0.2.1"}}}
	for i, c := range [][2]Needs{
		{NodeSetParams.NeedsOf(NodeModifyRequest{}), {Permission: cluster.PermissionWrite}},
		{NodeSetParams.NeedsOf(moves), {Permission: cluster.PermissionAdmin}},
		{ClusterVerify.NeedsOf(wire.Verify{Repair: true}), {Permission: cluster.PermissionAdmin}},
	} {
		if c[0] != c[1] {
			t.Errorf("case %d needs %+v, want %+v", i, c[0], c[1])
		}
	}
}

func TestRAPIIsRefusedByDefault(t *testing.T) {
	j := Job[NoRequest]{Info: Info{ID: "OP_TEST"}}
	if j.CheckOrigin(NoRequest{}, opcode.Options{RAPI: true}) == nil || j.CheckOrigin(NoRequest{}, opcode.Options{}) != nil {
		t.Error("a declaration that says nothing of RAPI must be for root on the master alone")
	}
	if _, err := j.Decode(json.RawMessage("[]")); !errors.Is(err, ErrUnreadable) {
		t.Errorf("a list is decoded with the error %v", err)
	}
}

// The replicated state cannot read the table, and orders the queue by package opcode.
func TestRevocationsAgreeWithTheState(t *testing.T) {
	members := []string{
		`"force":true`, `"remove":true`, `"new":true`, `"from":["192.0.2.0/24"]`, `"offline":true`, `"offline":false`, `"master_candidate":false`,
		`"rapi_may_promote":false`, `"rapi_may_promote":true`, `"kind":"node","name":"n2"`, `"kind":"cluster"`,
	}
	for _, op := range Table {
		if op.Has(WithoutJob) {
			continue
		}
		for _, m := range members {
			body := fmt.Appendf(nil, `{"OP_ID":%q,%s}`, op.ID, m)
			if got := op.IsRevocation(body); got != opcode.ParseRequest(body).IsRevocation() {
				t.Errorf("%s: the table says %v, and the state the opposite", body, got)
			}
		}
	}
}

// checkConversion sets each member of a request alone, and fails if the result does not change.
func checkConversion[R, P any](t *testing.T, convert func(R) P, except ...string) {
	t.Helper()
	var zero R
	for _, f := range reflect.VisibleFields(reflect.TypeFor[R]()) {
		if f.Anonymous || slices.Contains(except, f.Name) {
			continue
		}
		var req R
		setNonZero(reflect.ValueOf(&req).Elem().FieldByIndex(f.Index))
		if reflect.DeepEqual(convert(req), convert(zero)) {
			t.Errorf("%T.%s does not reach the planner", req, f.Name)
		}
	}
}

func setNonZero(v reflect.Value) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString("x")
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	}
}

func TestEveryMemberReachesThePlanner(t *testing.T) {
	lab := &statetest.Lab{TB: t, S: state.New(), Now: statetest.Epoch, Term: 1}
	lab.Do(state.KindGenesis, statetest.Genesis())
	checkConversion(t, func(m wire.ClusterModify) string { return fmt.Sprint(MakePatch(lab.S, m)) })
	checkConversion(t, AdminRequest.ToAdminRequest, "Certificate", "UnmanagedToo", "KillProcesses")
	checkConversion(t, func(r NodeModifyRequest) roles.Modify { return r.ToModify(opcode.Options{}) }, "SecondaryIP", "NDParams", "Addresses", "RoleRegular", "NoPromote")
}
