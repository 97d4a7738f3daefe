package opcode

import (
	"encoding/json"
	"testing"
)

func TestNew(t *testing.T) {
	yes := true
	flags := struct {
		Candidate *bool `json:"master_candidate,omitempty"`
		Offline   *bool `json:"offline,omitempty"`
	}{Candidate: &yes}
	for _, c := range []struct {
		id, node string
		fields   []any
		body     string
		summary  string
	}{
		{ClusterVerify, "", nil, `{"OP_ID":"OP_CLUSTER_VERIFY"}`, "CLUSTER_VERIFY"},
		{NodeSetParams, "n4", []any{struct{}{}, flags, map[string]string{"node_name": "n4"}}, `{"OP_ID":"OP_NODE_SET_PARAMS","master_candidate":true,"node_name":"n4"}`, "NODE_SET_PARAMS(n4)"},
	} {
		op, err := New(c.id, c.node, c.fields...)
		if err != nil || string(op.Body) != c.body || op.Summary != c.summary || !json.Valid(op.Body) || ID(op.Body) != c.id {
			t.Errorf("%s, %q, %v", op.Body, op.Summary, err)
		}
	}
	for _, bad := range []any{func() {}, "text"} {
		if _, err := New(ClusterVerify, "", bad); err == nil {
			t.Errorf("%T is no object", bad)
		}
	}
	op, err := New(ClusterVerify, "", map[string]any{"dry_run": false, "OP_ID": NodeRemove}, map[string]any{"dry_run": true})
	if want := `{"OP_ID":"OP_CLUSTER_VERIFY","dry_run":true}`; err != nil || string(op.Body) != want {
		t.Errorf("%s, %v; want %s", op.Body, err, want)
	}
}
