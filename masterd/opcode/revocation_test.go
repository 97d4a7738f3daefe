package opcode_test

import (
	"encoding/json"
	"testing"

	"rolekey/masterd/opcode"
)

func TestIsRevocation(t *testing.T) {
	for op, want := range map[string]bool{
		`CLUSTER_ADMIN","remove":true`:                                             true,
		`CLUSTER_ADMIN","ssh":[{"type":"ssh-ed25519"}]`:                            true,
		`CLUSTER_ADMIN","from":["192.0.2.1"]`:                                      true,
		`CLUSTER_ADMIN","until":"2031-01-01T00:00:00Z"`:                            true,
		`CLUSTER_ADMIN","recipient":""`:                                            true,
		`CLUSTER_ADMIN","unmanaged_too":true`:                                      true,
		`CLUSTER_ADMIN","certificate":{"permission":"read","csr":null}`:            true,
		`CLUSTER_ADMIN","certificate":{"permission":"admin"}`:                      false,
		`CLUSTER_ADMIN","new":true,"from":["192.0.2.1"]`:                           false,
		`CLUSTER_ADMIN","add_ssh":[{}],"from":[],"no_end":true`:                    false,
		`CLUSTER_ADMIN","on":["tag:db"]`:                                           true,
		`CLUSTER_ADMIN","on":[]`:                                                   false,
		`CLUSTER_ADMIN","new":true,"on":["tag:db"]`:                                false,
		`CLUSTER_ADMIN","add_ssh":[{}],"options":{"k":{"verify_required":true}}`:   true,
		`CLUSTER_ADMIN","add_ssh":[{}],"options":{"k":{"no_touch_required":true}}`: false,
		`NODE_SET_PARAMS","master_capable":true`:                                   false,
		`NODE_SET_PARAMS","master_capable":true,"force":true`:                      true,
		`NODE_READD"`:                                  true,
		`NODE_SET_PARAMS","offline":true`:              true,
		`NODE_SET_PARAMS","offline":false`:             false,
		`NODE_SET_PARAMS","offline":"yes"`:             false,
		`TAGS_DEL","kind":"node","name":"n"`:           true,
		`TAGS_DEL","kind":"cluster"`:                   false,
		`CLUSTER_SET_PARAMS","rapi_may_promote":false`: true,
		`CLUSTER_SET_PARAMS","rapi_may_promote":true`:  false,
		`CLUSTER_VERIFY","remove":true`:                false,
	} {
		if got := opcode.ParseRequest(json.RawMessage(`{"OP_ID":"OP_` + op + `}`)).IsRevocation(); got != want {
			t.Errorf("%s: %t", op, got)
		}
	}
}

// TestParseLock: the member on is a list in one operation, and a boolean in another.
func TestParseLock(t *testing.T) {
	if r := opcode.ParseRequest(json.RawMessage(`{"OP_ID":"` + opcode.ClusterLock + `","on":true}`)); r.ID != opcode.ClusterLock || r.RAPI {
		t.Errorf("%+v", r)
	}
}
