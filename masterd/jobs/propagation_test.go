package jobs

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func (w *world) Confirm(ctx context.Context) (engine.Propagation, error) {
	err := w.call(ctx, "confirm", func() error { return nil })
	return w.propagation(), err
}

func (w *world) DescribeTrust(n *state.Node, answers bool) state.Unreachable {
	end := statetest.Epoch
	if !answers {
		end = end.Add(time.Hour)
	}
	return state.Unreachable{Node: string(n.Name), RPCUntil: &end, SSHUntil: &end}
}

func (w *world) propagation() engine.Propagation {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := engine.Propagation{PeopleUntil: w.people}
	if w.trialAnswers > 0 {
		w.trialAnswers--
		s.Faults = map[cluster.Name]fault.List{"slow.test": {{Code: fault.SSHDTrial, Text: "any words"}}}
		s.NotAskingNodes = []cluster.Name{"slow.test"}
	}
	for _, n := range w.lab.S.SortedNodes() {
		if n.Flags.Offline {
			continue
		}
		s.All++
		m := w.machines[n.UUID]
		if m.unsaved != "" {
			s.Unsaved = append(s.Unsaved, m.unsaved)
		}
		if m.up {
			s.Done++
			continue
		}
		s.Unreachable = append(s.Unreachable, state.Unreachable{Node: string(n.Name), RPCUntil: new(candmap.Stamp(statetest.Epoch.Add(time.Hour))), Answer: m.says})
	}
	return s
}

// TestG4SecondOrderTellsWhoIsLacking: an order that finds all as it is to be names
// the nodes that do not follow yet, as the first one did, and no node once they do.
func TestG4SecondOrderTellsWhoIsLacking(t *testing.T) {
	for name, op := range map[string]string{
		"demote":         modify(3, `"master_candidate":false,"auto_promote":true`),
		"offline":        modify(3, `"offline":true,"auto_promote":true`),
		"drain":          modify(3, `"drained":true,"auto_promote":true`),
		"capability":     modify(3, `"master_capable":false,"auto_promote":true`),
		"remove":         remove(3),
		"readd":          readd(3),
		"rename":         rename(3, "web.lab.test"),
		"move":           modify(3, `"addresses":["10.77.1.3"]`),
		"lease":          setCluster(`"lease_seconds":77`),
		"reach":          setCluster(`"ssh_reach":"master"`),
		"authorize":      setCluster(`"ssh_authorize":"command"`),
		"larger pool":    setCluster(`"candidate_pool_size":4`),
		"person":         admin("alice", `"new":true,"recipient":"age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"`),
		"new RAPI certs": `{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO","new_rapi_certificate":true}`,
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 5, 3)
			w.at(5).up = false
			for round := range 3 {
				if round == 2 {
					w.at(5).up = true
				}
				if name == "rename" && round > 0 {
					op = `{"OP_ID":"OP_NODE_RENAME","node_name":"web.lab.test","new_name":"web.lab.test"}`
				}
				j := w.finish(w.submit(op))
				want := []string{"node5.lab.test"}
				if round == 2 {
					want = nil
				}
				var got []string
				for _, u := range j.Unreachable {
					got = append(got, u.Node)
				}
				if j.Status != state.JobSuccess || !slices.Equal(got, want) {
					t.Errorf("order %d: job is %s (%s) and names %q, want %q", round+1, j.Status, j.Error, got, want)
				}
			}
		})
	}
}

// TestTagsDoNotWait: they are nothing that a node follows.
func TestTagsDoNotWait(t *testing.T) {
	w := newWorld(t, 3, 1)
	w.at(3).up = false
	for range 2 {
		if j := w.finish(w.submit(tagOp(opcode.TagsSet, "node", "node2.lab.test", `"tags":["a"]`))); len(j.Unreachable) > 0 {
			t.Errorf("%v", j.Unreachable)
		}
	}
	if slices.Contains(w.calls, "confirm") {
		t.Errorf("%q", w.calls)
	}
}

// TestG4SecondOrderReplacesASharedKey that the first one could not: what the node
// knows still opened the others.
func TestG4SecondOrderReplacesASharedKey(t *testing.T) {
	for name, op := range map[string]string{
		"demote": modify(3, `"master_candidate":false,"auto_promote":true`), "remove": remove(3), "offline": modify(3, `"offline":true,"auto_promote":true`),
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 4, 3)
			wantSuccess(t, w.finish(w.submit(setCluster(`"ssh_key_mode":"shared"`))), `[]`)
			known := w.node(3).Keys.SSH[0]
			w.at(1).ssh.full = true
			if j := w.finish(w.submit(op)); j.Status != state.JobError {
				t.Fatalf("job is %s although the key cannot be replaced", j.Status)
			}
			if j := w.finish(w.submit(op)); j.Status != state.JobError {
				t.Errorf("the same again: job is %s, and the key opens %v", j.Status, w.opens(known))
			}
			w.at(1).ssh.full = false
			if j := w.finish(w.submit(op)); j.Status != state.JobSuccess || len(w.opens(known)) > 0 {
				t.Errorf("job is %s: %s; the key opens %v", j.Status, j.Error, w.opens(known))
			}
			if err := errors.Join(w.rolled(), w.settled()); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestRemovedNodeIsFoundByAnyName, and one that never was is not.
func TestRemovedNodeIsFoundByAnyName(t *testing.T) {
	w := newWorld(t, 3, 1)
	w.finish(w.submit(remove(3)))
	for ref, want := range map[string]bool{"node3.lab.test": true, "node3": true, "node2": false, "node": false, "node9": false, "": false} {
		if got, ok := findRemoved(w.State(), ref); ok != want || ok && got.Name != cluster.Name("node3.lab.test") {
			t.Errorf("%q: %v, %t", ref, got.Name, ok)
		}
	}
}

// TestAnswersAreInTheJob: what a node says that does not follow the change, and once
// what one says that cannot store it.
func TestAnswersAreInTheJob(t *testing.T) {
	w := newWorld(t, 4, 3)
	w.at(4).up, w.at(4).says = false, "apply: no space left on device"
	w.at(2).unsaved = "Node node2.lab.test follows the change, and cannot store it: no space left on device"
	j := w.finish(w.submit(remove(3), setCluster(`"lease_seconds":77`)))
	want := "effective on 2 of 3 nodes; node4.lab.test answers: apply: no space left on device, RPC lease expires"
	if len(j.Unreachable) != 1 || j.Unreachable[0].Answer != w.at(4).says || !strings.HasPrefix(j.Progress[0].Text, want) {
		t.Errorf("%+v, %+v", j.Unreachable, j.Progress)
	}
	if strings.Count(logOf(j), " - WARNING: "+w.at(2).unsaved) != 1 {
		t.Errorf("log %q", logOf(j))
	}
}

// TestLongAnswerOfANode: the job's progress has all of it. The list of nodes has less room, and
// ends before a hint that does not fit.
func TestLongAnswerOfANode(t *testing.T) {
	w := newWorld(t, 4, 3)
	problem := strings.Repeat("cannot write ", 29) + "it;"
	w.at(4).up, w.at(4).says = false, problem+" run `systemctl edit rolekey-noded`"
	j := w.finish(w.submit(remove(3)))
	if len(j.Unreachable) != 1 || j.Unreachable[0].Answer != problem+" …" || !strings.Contains(j.Progress[0].Text, w.at(4).says) {
		t.Errorf("%+v, %+v", j.Unreachable, j.Progress)
	}
}

// TestSwitchWaitsForTrials: a slow trial is no failure, and delays no other job.
func TestSwitchWaitsForTrials(t *testing.T) {
	for name, c := range map[string]struct {
		answers    int
		anotherJob bool
		incomplete bool
	}{"slow": {3, false, false}, "endless": {1000, false, true}, "another job waits": {3, true, true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 3, 3)
				w.trialAnswers = c.answers
				id := w.submit(setCluster(`"ssh_authorize":"command"`))
				if c.anotherJob {
					w.submit(setCluster(`"lease_seconds":77`))
				}
				j := w.finish(id)
				if strings.Contains(string(j.OpResult[0]), "slow.test") != c.incomplete || strings.Contains(logOf(j), "does not ask noded: any words") != c.incomplete {
					t.Errorf("result %s, log %q", j.OpResult[0], logOf(j))
				}
			})
		})
	}
}
