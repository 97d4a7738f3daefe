package jobs

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/hooks"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	_ "rolekey/tests/harness/seeded"
	"rolekey/tests/harness/suite"
)

// TestG4RevocationFitsEveryState: whatever a node is called and has, whatever
// scripts and nodes say, and however many jobs there are, it can lose its role.
func TestG4RevocationFitsEveryState(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.AvoidRaceDetector(t)
	rapid.Check(t, func(r *rapid.T) {
		w := newWorld(t, 4, 3)
		w.do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{CandidatePoolSize: new(2)}})
		name := w.burden(r, 3)
		noise := strings.Repeat(rapid.SampledFrom([]string{"x", "<", "\x01", "é", "\n"}).Draw(r, "noise"), rapid.SampledFrom([]int{0, 100, 300_000}).Draw(r, "length"))
		w.at(3).problems = []string{noise}
		w.at(4).up = rapid.Bool().Draw(r, "all answer")
		scripts := rapid.SampledFrom([]int{0, 1, 400}).Draw(r, "scripts")
		w.scripts = func(hooks.Call) (out hooks.Report) {
			for range scripts {
				out = append(out, hooks.Result{Node: name, Unasked: "it says " + noise[:min(len(noise), 2500)]})
			}
			return out
		}
		for range rapid.SampledFrom([]int{0, 0, 0, 0, 0, 0, 0, 0, 0, state.MaxActiveJobs}).Draw(r, "queue") {
			w.submit(`{"OP_ID":"OP_CLUSTER_VERIFY"}`)
		}
		order := rapid.SampledFrom([]string{
			`"OP_ID":"OP_NODE_REMOVE"`, `"OP_ID":"OP_NODE_SET_PARAMS","master_candidate":false`, `"OP_ID":"OP_NODE_SET_PARAMS","offline":true`,
			`"OP_ID":"OP_NODE_SET_PARAMS","drained":true`, `"OP_ID":"OP_NODE_SET_PARAMS","master_capable":false`,
		}).Draw(r, "order")
		op := json.RawMessage(fmt.Sprintf(`{%s,"node_name":"%s"}`, order, name))
		id := w.lab.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{op}, Summary: []string{"NODE_SET_PARAMS(" + string(name) + ")"}}).JobID
		if j := w.finish(id); j.Status != state.JobSuccess {
			r.Fatalf("job is %s: %.300s", j.Status, j.Error)
		}
		if n := w.node(3); n != nil && n.Flags.MasterCandidate {
			r.Fatal("it keeps its role")
		}
	})
}

// burden gives a node as much as it may have, or less.
func (w *world) burden(r *rapid.T, i int) cluster.Name {
	id := statetest.ID(i)
	name := cluster.Name(strings.Repeat("n", 62) + "." + strings.Repeat(strings.Repeat("a", 62)+".", 3))[:rapid.SampledFrom([]int{5, 200, 240, 251}).Draw(r, "name")]
	name = cluster.Name(strings.TrimSuffix(string(name), ".")) + "z"
	move := state.NodeAddress{Node: id, Name: &name}
	for a := range rapid.IntRange(1, candmap.MaxAddresses).Draw(r, "addresses") {
		move.Addresses = append(move.Addresses, netip.MustParseAddr(fmt.Sprintf("2001:db8:1111:2222:3333:4444:5555:%x", 0x1000+a)))
	}
	w.do(state.KindNodeAddress, move)
	var tags []string
	for t := range rapid.SampledFrom([]int{0, 0, 10, 300, 300, state.MaxTags}).Draw(r, "tags") {
		tags = append(tags, fmt.Sprintf("%0*d", cluster.MaxTag, t))
	}
	for some := range slices.Chunk(tags, 1000) {
		w.do(state.KindNodeChange, state.NodeChange{Node: id, AddTags: some})
	}
	if rapid.Bool().Draw(r, "large certificates") {
		n := w.node(i)
		for kind, pins := range map[string][]cluster.Digest{state.CertServer: n.Server, state.CertIdentity: n.Identity} {
			w.do(state.KindNodeCerts, state.NodeCerts{Node: id, Kind: kind, Pins: pins, Cert: bytes.Repeat([]byte("c"), state.MaxCertificate)})
		}
	}
	return name
}
