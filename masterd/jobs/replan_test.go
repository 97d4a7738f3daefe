package jobs

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/engine"
	"rolekey/masterd/hooks"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func listIDs(nodes ...int) (ids []cluster.NodeID) {
	for _, i := range nodes {
		ids = append(ids, statetest.ID(i))
	}
	return ids
}

func (w *world) setVoters(nodes ...int) {
	w.do(state.KindSetVoters, state.SetVoters{Voters: listIDs(nodes...)})
}

// interpose does something once, just before the first call with one of these names.
func (w *world) interpose(do func(), calls ...string) {
	done := false
	w.onCall = func(what string) {
		if !done && slices.Contains(calls, what) {
			done = true
			do()
		}
	}
	w.t.Cleanup(func() {
		if !done {
			w.t.Errorf("no call of %v", calls)
		}
	})
}

func (w *world) countCalls(prefix string) (n int) {
	for _, c := range w.calls {
		if strings.HasPrefix(c, prefix) {
			n++
		}
	}
	return n
}

// TestVotersChangeBeforeCommit: the leader moves the voters between the plan and the commit of a loss of role.
func TestVotersChangeBeforeCommit(t *testing.T) {
	for opName, op := range map[string]string{
		"remove": remove(3), "readd": readd(3), "rekey": rekey(3),
		"demote":  modify(3, `"master_candidate":false,"auto_promote":true`),
		"offline": modify(3, `"offline":true,"auto_promote":true`),
		"drain":   modify(3, `"drained":true,"auto_promote":true`),
	} {
		for name, c := range map[string]struct{ planned, moved, want []int }{
			"gets a vote":    {[]int{1}, []int{1, 2, 3}, []int{1}},
			"loses its vote": {[]int{1, 2, 3}, []int{1, 2, 4}, []int{1, 2, 4}},
			"more voters":    {[]int{1, 2, 3}, []int{1, 2, 3, 4, 5}, []int{1, 2, 4}},
		} {
			t.Run(opName+"/"+name, func(t *testing.T) {
				w := newWorld(t, 5, 5)
				w.scripts = func(hooks.Call) hooks.Report { return nil }
				w.setVoters(c.planned...)
				w.interpose(func() { w.setVoters(c.moved...) }, "change "+state.KindNodeChange, "change "+state.KindNodeRemove)
				j := w.finish(w.submit(op))
				if got := w.State().Voters(); j.Status != state.JobSuccess || !slices.Equal(got, listIDs(c.want...)) {
					t.Errorf("job is %s: %s; voters %v, want %v", j.Status, j.Error, got, c.want)
				}
				if n := w.countCalls("hooks "); n > 2 {
					t.Errorf("%d phases of hooks have run", n)
				}
				if n := strings.Count(logOf(j), "is set offline until"); n > 1 {
					t.Errorf("the log repeats the plan:\n%s", logOf(j))
				}
			})
		}
	}
}

// TestPlansAreLimited: a job does not hold up the queue if the voters never come to rest.
func TestPlansAreLimited(t *testing.T) {
	w := newWorld(t, 5, 5)
	plans := 0
	w.onCall = func(what string) {
		if what == "change "+state.KindNodeRemove {
			plans++
			w.setVoters(1, 2, 4+plans%2)
		}
	}
	j := w.finish(w.submit(remove(3)))
	if j.Status != state.JobError || plans != engine.MaxPlans || w.node(3) == nil {
		t.Errorf("job is %s after %d plans: %s", j.Status, plans, j.Error)
	}
}

// TestAdmissionBeforePromotion: the map must not list the keys of a machine that was replaced meanwhile.
func TestAdmissionBeforePromotion(t *testing.T) {
	for name, op := range map[string]string{
		"promote": modify(2, `"master_candidate":true`),
		"pool":    `{"OP_ID":"OP_CLUSTER_SET_PARAMS","candidate_pool_size":2}`,
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 2, 1)
			w.interpose(func() {
				w.mu.Lock()
				defer w.mu.Unlock()
				w.lab.Add(2)
				w.at(2).signing, w.at(2).csr = nil, nil
			}, "change "+state.KindNodeChange)
			j := w.finish(w.submit(op))
			if j.Status != state.JobSuccess || !w.node(2).Flags.MasterCandidate {
				t.Fatalf("job is %s: %s\n%s", j.Status, j.Error, logOf(j))
			}
			if key := w.at(2).signing; key == nil || !w.node(2).Keys.Signing.Public().Equal(key.Public()) {
				t.Error("the map lists the signing key of the former machine")
			}
		})
	}
}

// TestRecipientExpiresBeforeCommit: the master removes an expired recipient key while a job extends the access.
func TestRecipientExpiresBeforeCommit(t *testing.T) {
	w := newWorld(t, 2, 1)
	setRecipient := func(key string, until time.Time) {
		a := state.Admin{Name: "alice", SSH: []cluster.SSHKey{statetest.SSHKey(91, "alice")}, Recipient: key, Until: until}
		w.do(state.KindAdmin, state.AdminChange{Name: a.Name, Set: &a})
	}
	end := w.Now().Add(time.Minute)
	setRecipient("age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p", end)
	w.lab.Now = end.Add(time.Minute)
	w.interpose(func() { setRecipient("", end) }, "change "+state.KindAdmin)
	later := end.Add(time.Hour)
	j := w.finish(w.submit(admin("alice", fmt.Sprintf(`"until":%q`, later.Format(time.RFC3339)))))
	if a := w.State().Admin("alice"); j.Status != state.JobSuccess || a.Recipient != "" || !a.Until.Equal(later) {
		t.Errorf("job is %s: %s; the record is %+v", j.Status, j.Error, a)
	}
}
