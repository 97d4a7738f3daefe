package jobs

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rolekey/masterd/hooks"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// formatSteps returns steps as the releases store them, with * for their node.
func formatSteps(kinds ...string) string {
	var steps []string
	for _, kind := range kinds {
		steps = append(steps, `{"Kind":"`+kind+`","Node":"*","MayFail":false}`)
	}
	return `"steps":[` + strings.Join(steps, ",") + `]`
}

// dieAfterCommit lets a master run a job until it has committed its change.
func (w *world) dieAfterCommit(id int64) {
	w.t.Helper()
	w.onCall = func(string) {
		if w.job(id).Step != "" {
			w.kill(errDead)
		}
	}
	if err := w.reign(id); !errors.Is(err, errDead) {
		w.t.Fatalf("the master ended with %v, and the job is %s: %s", err, w.job(id).Status, w.job(id).Error)
	}
	w.onCall = nil
}

// A master of an earlier release may have to resume what this one has committed, and the other
// way round. In the forms, * stands for any text.
func TestCheckpointsKeepTheirStoredForm(t *testing.T) {
	bob := admin("bob", `"new":true,"ssh":`+keyJSON(t, personalKey(t)))
	alice := admin("alice", `"new":true,"ssh":`+keyJSON(t, personalKey(t)))
	for name, c := range map[string]struct {
		earlier  []string
		op, form string
	}{
		"promotion": {
			nil, modify(4, `"master_candidate":true`),
			`{"op":0,"node":{*},` + formatSteps("keys-install", "hooks") + `,"results":[["master_candidate","True"]],"cert":"*"}`,
		},
		"removal with a shared key": {
			[]string{setCluster(toShared)},
			remove(3),
			`{"op":0,"node":{*},"steps":[{"Kind":"ssh-roll",*{"Kind":"leave",*],"results":[],"retire":[{*}],"now":true}`,
		},
		"new keys of a candidate": {nil, rekey(2), `{"op":0,"node":{*},` + formatSteps("keys-destroy", "promote") + `,"results":[]}`},
		"pool and SSH keys": {
			nil, setCluster(`"candidate_pool_size":4,` + toShared),
			`{"op":0,` + formatSteps("ssh-roll", "pool", "hooks") + `,"results":[],"replaces":["*"]}`,
		},
		"renewal": {
			nil, `{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO","new_node_certificates":true,"new_signing_keys":true,"new_gossip_key":true,"new_rapi_certificate":true}`,
			`{"op":0,` + formatSteps("renew-certs", "renew-signing", "renew-gossip", "renew-rapi", "hooks") +
				`,"results":[],"renew":{"since":"*","ssh":["*"],"gossip":["*"],"signing":["*"]}}`,
		},
		"removal of a person": {
			[]string{alice, bob},
			admin("bob", `"remove":true`),
			`{"op":0,` + formatSteps("farewell", "hooks") + `,"results":[["ssh_key_removed","*"]],"admin":{"name":"bob","lost":["SHA256:*"]}}`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 5, 3)
			for _, op := range c.earlier {
				w.finish(w.submit(op))
			}
			id := w.submit(c.op)
			w.dieAfterCommit(id)
			form := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(c.form), `\*`, ".*") + "$")
			if j := w.job(id); j.Step != "committed" || !form.Match(j.Data) {
				t.Errorf("step %s with the data\n%s, want\n%s", j.Step, j.Data, c.form)
			}
			if j := w.finish(id); j.Status != state.JobSuccess {
				t.Errorf("the next master: job is %s: %s", j.Status, j.Error)
			}
		})
	}
}

// Below feature level 13, the checkpoint of a change of the settings had no list of the replaced keys.
func TestCheckpointWithoutReplacedKeysResumes(t *testing.T) {
	w := newWorld(t, 5, 3)
	id := w.submit(setCluster(toShared))
	w.dieAfterCommit(id)

	data := regexp.MustCompile(`,?"replaces":\[[^]]*]`).ReplaceAll(w.job(id).Data, nil)
	data = bytes.ReplaceAll(data, []byte("{,"), []byte("{"))
	if len(data) == len(w.job(id).Data) || !bytes.Contains(data, []byte(`"ssh-roll"`)) {
		t.Fatalf("got the checkpoint %s, want one with the step ssh-roll and the replaced keys", w.job(id).Data)
	}
	w.do(state.KindJobUpdate, state.JobUpdate{ID: id, Data: data})

	j := w.finish(id)
	if _, isBehind := roles.SSHBehind(w.State()); j.Status != state.JobSuccess || isBehind {
		t.Errorf("the next master: job is %s (%s), keys are left to replace: %t", j.Status, j.Error, isBehind)
	}
}

// resumeStored records a job as an earlier master has left it after its commit, and finishes it.
func (w *world) resumeStored(op, data string) *state.Job {
	w.t.Helper()
	id := w.submit(op)
	w.do(state.KindJobUpdate, state.JobUpdate{
		ID: id, Status: state.JobRunning, OpStatus: []state.JobStatus{state.JobRunning}, Step: new("committed"), Data: json.RawMessage(data),
	})
	return w.finish(id)
}

// Release 0.1.0 stored steps that have no code any more, and marked some with MayFail.
func TestDemotionOfFirstReleaseResumes(t *testing.T) {
	w := newWorld(t, 4, 2)
	w.do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), Flags: &state.FlagPatch{MasterCandidate: new(false)}})
	data := fmt.Sprintf(`{"op":0,"node":{"uuid":"%[1]s","name":"%[2]s"},"steps":[{"Kind":"publish","Node":"%[1]s","MayFail":false},`+
		`{"Kind":"remove-raft","Node":"%[1]s","MayFail":false},{"Kind":"keys-destroy","Node":"%[1]s","MayFail":true},`+
		`{"Kind":"pool","Node":"%[1]s","MayFail":true}],"results":[["master_candidate","False"]]}`, statetest.ID(2), statetest.Name(2))
	wantSuccess(t, w.resumeStored(modify(2, `"master_candidate":false,"auto_promote":true,"force":false`), data), `[["master_candidate","False"]]`)
	if w.at(2).signing != nil || len(w.State().Candidates()) != 2 {
		t.Errorf("the node keeps its keys, or the pool is not filled: %v", w.calls)
	}
}

// Release 0.2.0 had no list of lost keys in the note about a person.
func TestRemovalOfSecondReleaseResumes(t *testing.T) {
	w := newWorld(t, 3, 1)
	var phases []string
	w.scripts = func(c hooks.Call) hooks.Report {
		phases = append(phases, c.Phase)
		return hooks.Report{}
	}
	data := `{"op":0,"steps":[{"Kind":"relock"},{"Kind":"farewell"},{"Kind":"hooks"}],"results":[["recipient","none"]],"person":"bob","admin":{"name":"bob"}}`
	j := w.resumeStored(admin("bob", `"remove":true`), data)
	wantSuccess(t, j, `[["recipient","none"]]`)
	if !strings.Contains(logOf(j), "person bob: with the recipient key") || !slices.Equal(phases, []string{rpc.HooksPost}) {
		t.Errorf("log %q and hooks %v", logOf(j), phases)
	}
}
