package cli

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
	"rolekey/tools/cli/nodes"
)

func TestModify(t *testing.T) {
	m := threeNodes(t)
	var op map[string]any
	u := succeeds(`[["master_candidate","True"]]`)
	u.Log = []state.LogLine{{Text: " - INFO: hello"}}
	u.Progress = []string{"effective on 3 of 3 nodes"}
	m.b.OnSubmit = func(id int64, o map[string]any) {
		op, u.ID = o, id
		m.b.Do(state.KindJobUpdate, u)
	}
	r := m.run(Node, "modify", "-C", "yes", "--auto-promote", "node3")
	if r.code != ExitOK || r.out != "Modified node node3\n - master_candidate -> True\n" {
		t.Errorf("%+v", r)
	}
	if !strings.Contains(r.err, "2026  - INFO: hello\n") || !strings.Contains(r.err, "effective on 3 of 3 nodes\n") {
		t.Errorf("stderr: %q", r.err)
	}
	if fmt.Sprint(op) != "map[OP_ID:OP_NODE_SET_PARAMS auto_promote:true force:false master_candidate:true node_name:node3.lab.test]" {
		t.Errorf("opcode: %v", op)
	}
	var out nodes.ModifyReport
	m.wantJSON(&out, Node, "modify", "--json", "-O=no", "-D=no", "-f", "node3")
	if out.Changes[0] != [2]string{"master_candidate", "True"} || out.Unreachable == nil || fmt.Sprint(op["offline"], op["drained"], op["force"]) != "false false true" {
		t.Errorf("%+v %v", out, op)
	}
	u.OpResult = []json.RawMessage{json.RawMessage(`[]`)}
	if got := m.want(Node, "modify", "-O", "no", "node2"); got != "" {
		t.Errorf("nothing was modified: %q", got)
	}
	m.fail(ExitFailed, "Please give at least one of the parameters.", Node, "modify", "node2")
	m.fail(ExitFailed, "want yes or no", Node, "modify", "-C", "maybe", "node2")
	m.fail(ExitFailed, "usage: gnt-node modify NODE", Node, "modify", "-C", "yes")
}

func TestMove(t *testing.T) {
	m := master(t, 2)
	var op map[string]any
	u := succeeds(`[["primary_ip","10.78.0.2"]]`)
	m.b.OnSubmit = func(id int64, o map[string]any) {
		op, u.ID = o, id
		m.b.Do(state.KindJobUpdate, u)
	}
	out := m.want(Node, "modify", "--address", "10.78.0.2", "-s", "10.77.0.2", "--node-parameters", "ssh_port=2222", "node2")
	if out != "Modified node node2\n - primary_ip -> 10.78.0.2\n" {
		t.Errorf("stdout: %q", out)
	}
	const want = "map[OP_ID:OP_NODE_SET_PARAMS addresses:[10.78.0.2] auto_promote:false force:false ndparams:map[ssh_port:2222] node_name:node2.lab.test secondary_ip:10.77.0.2]"
	if got := fmt.Sprint(op); got != want {
		t.Errorf("opcode: %s", got)
	}
	if got := m.want(Node, "modify", "--dry-run", "--address", "10.78.0.2", "node2"); got != "Would modify node node2\n - primary_ip -> 10.78.0.2\n" {
		t.Errorf("stdout: %q", got)
	}
	m.fail(ExitFailed, "want ssh_port=N", Node, "modify", "--node-parameters", "cpu_speed=3", "node2")
	m.fail(ExitFailed, "want ssh_port=N", Node, "modify", "--node-parameters", "ssh_port=0", "node2")
	m.fail(ExitFailed, "10.1", Node, "modify", "--address", "10.1", "node2")
	u.OpResult = []json.RawMessage{json.RawMessage(`[["name","web.lab.test"]]`)}
	if got := m.want(Node, "rename", "node2", "web.lab.test"); got != "Renamed node node2 to web.lab.test\n" {
		t.Errorf("stdout: %q", got)
	}
	if got := fmt.Sprint(op); got != "map[OP_ID:OP_NODE_RENAME new_name:web.lab.test node_name:node2.lab.test]" {
		t.Errorf("opcode: %s", got)
	}
	m.fail(ExitFailed, "usage: gnt-node rename NODE NEW-NAME", Node, "rename", "node2")
}

func TestModifySubmit(t *testing.T) {
	m := master(t, 2)
	if got := m.want(Node, "modify", "--submit", "-D", "yes", "node2"); got != "JobID: 1\n" {
		t.Errorf("stdout: %q", got)
	}
	if got := m.want(Node, "modify", "--submit", "--json", "-D", "yes", "node2"); compact(t, json.RawMessage(got)) != `{"job":2}` {
		t.Errorf("stdout: %q", got)
	}
	m.ends(succeeds(`[["drained","True"]]`))
	if got := m.want(Node, "modify", "--print-jobid", "-D", "yes", "node2"); got != "3\nModified node node2\n - drained -> True\n" {
		t.Errorf("stdout: %q", got)
	}
}

func TestRefusedJobs(t *testing.T) {
	m := master(t, 2)
	for _, c := range []struct{ result, text, want string }{
		{
			`["OpPrereqError",["Not enough","wrong_state"]]`, "Not enough",
			"Failure: prerequisites not met for this operation:\nerror type: wrong_state, error details:\nNot enough\n",
		},
		{
			`["OpPrereqError",["Not enough","wrong_state"]]`, "Not enough\nhint: take more",
			"Failure: prerequisites not met for this operation:\nerror type: wrong_state, error details:\nNot enough\nhint: take more\n",
		},
		{`["OpExecError",["it broke"]]`, "it broke", "Failure: command execution error:\nit broke\n"},
		{`null`, "it broke", "Failure: command execution error:\nit broke\n"},
		{`"strange"`, "it broke", "Failure: command execution error:\nit broke\n"},
	} {
		m.ends(state.JobUpdate{Status: state.JobError, Error: &c.text, OpResult: []json.RawMessage{json.RawMessage(c.result)}})
		if r := m.run(Node, "modify", "-C", "yes", "node2"); r.code != ExitFailed || r.out != "" || r.err != c.want {
			t.Errorf("%s: %+v, want %q", c.result, r, c.want)
		}
	}
	m.ends(state.JobUpdate{Status: state.JobCanceled})
	m.fail(ExitFailed, "has been canceled", Node, "remove", "node2")
}

func TestRemove(t *testing.T) {
	m := master(t, 2)
	m.b.OnSubmit = func(id int64, op map[string]any) {
		if fmt.Sprint(op) != "map[OP_ID:OP_NODE_REMOVE node_name:node2.lab.test]" {
			t.Errorf("opcode: %v", op)
		}
		u := succeeds("[]")
		u.ID = id
		m.b.Do(state.KindJobUpdate, u)
	}
	if got := m.want(Node, "remove", "node2"); got != "" {
		t.Errorf("stdout: %q", got)
	}
}

func TestNodeInfo(t *testing.T) {
	suite.Require(t, suite.Slow)
	m := threeNodes(t)
	m.b.Inspected = map[cluster.NodeID]rpc.NodeState{statetest.ID(1): {Software: "v1", Fresh: true, PrivateKey: true, Foreign: []string{"SHA256:x"}}}
	out := m.want(Node, "info")
	for _, want := range []string{
		"- Node name: node1.lab.test\n  primary ip: 10.77.0.1\n  secondary ip: 10.77.0.1\n  master candidate: True\n  drained: False\n" +
			"  offline: False\n  master_capable: True\n  vm_capable: True\n  node parameters:\n    ssh_port: 22\n  UUID: ",
		"\n  ssh host keys:\n    - SHA256:", "\n  root ssh keys:\n    - SHA256:", "\n  last contact: 2026-", "\n  map confirmed: not known\n",
		"\n    root key on the node: True\n", "\n    foreign keys of former candidates:\n      - SHA256:x\n",
		"- Node name: node2.lab.test\n", "\n  answer: the node does not answer\n", "\n  answer: the node is set offline\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing in\n%s", want, out)
		}
	}
	var list []struct {
		Name  string
		State *rpc.NodeState
		Error string

		Details wire.NodeDetails
	}
	m.wantJSON(&list, Node, "info", "--json", "node1", "node2")
	if len(list) != 2 || list[0].State == nil || !list[0].State.PrivateKey || list[1].State != nil || list[1].Error == "" || len(list[1].Details.Client) != 1 || list[1].Details.HeadVersion == 0 {
		t.Errorf("%+v", list)
	}
}
