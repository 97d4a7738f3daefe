package rapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi"
	"rolekey/masterd/state"
)

// newStaffed returns a remote API with a user for each permission, who is named after it.
func newStaffed(t *testing.T) *remote {
	rapi.FastHashes(t)
	r := newRemote(t, 4)
	r.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	for _, p := range []cluster.Permission{cluster.PermissionRead, cluster.PermissionWrite, cluster.PermissionAdmin} {
		r.user(string(p), "a long password", p)
	}
	return r
}

func (r *remote) as(user, verb, path, body string) (int, string) {
	w := r.call(verb, path, body, user, "a long password")
	return w.Code, w.Body.String()
}

func (r *remote) queue(summary, op string) int64 {
	return r.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{json.RawMessage(op)}, Summary: []string{summary}}).JobID
}

// TestJobsHidePeople: no path shows names, keys or limits of people without the permission admin.
func TestJobsHidePeople(t *testing.T) {
	r := newStaffed(t)
	change := r.queue("CLUSTER_ADMIN(carol)", `{"OP_ID":"OP_CLUSTER_ADMIN","name":"carol","from":["192.0.2.0/24"]}`)
	r.Do(state.KindJobUpdate, state.JobUpdate{
		ID: change, Status: state.JobSuccess, Log: []state.LogLine{{Text: " - WARNING: it ends 2031-01-01"}}, Progress: []string{"sshd expiry 2031-01-01"},
		OpResult: []json.RawMessage{json.RawMessage(`[["ssh_key_removed","SHA256:secret"],["incomplete","node2.lab.test"]]`)},
		Remaining: remaining.List{{
			ID: "a1", Holder: remaining.Holder{Kind: remaining.Person, Name: "carol"}, Credential: remaining.SSHKey, Keys: []string{"SHA256:secret"},
			Node: "node2.lab.test", Reason: remaining.Unreachable, Severity: remaining.Open,
		}},
	})
	verify := r.queue("CLUSTER_VERIFY", `{"OP_ID":"OP_CLUSTER_VERIFY"}`)
	r.Do(state.KindJobUpdate, state.JobUpdate{ID: verify, Status: state.JobError, Error: new("its lock key is not encrypted to carol"), Log: []state.LogLine{
		{Text: "  - ERROR: administrator dave: access ended 2031-01-01"}, {Text: "  - ERROR: node node3.lab.test: it does not answer"},
	}})
	const wait = `{"fields":["ops","summary","opresult","oplog","progress","remaining","error"]}`
	for _, q := range [][3]string{
		{"GET", "/2/jobs?bulk=1"},
		{"GET", "/2/query/job?fields=ops,summary,error"},
		{"GET", fmt.Sprint("/2/jobs/", change)},
		{"GET", fmt.Sprint("/2/jobs/", verify)},
		{"GET", fmt.Sprint("/2/jobs/", change, "/wait"), wait},
		{"GET", fmt.Sprint("/2/jobs/", verify, "/wait"), wait},
	} {
		if _, text := r.as("admin", q[0], q[1], q[2]); !strings.Contains(text, "carol") {
			t.Errorf("%s for admin: %s", q[1], text)
		}
		status, text := r.as("write", q[0], q[1], q[2])
		for _, secret := range []string{"carol", "dave", "192.0.2", "2031", "SHA256"} {
			if status != http.StatusOK || strings.Contains(text, secret) {
				t.Errorf("%s shows %s: %d %s", q[1], secret, status, text)
			}
		}
	}
	if _, text := r.as("read", "PUT", "/2/query/job", `{"fields":["id"],"qfilter":["=[]","summary","CLUSTER_ADMIN(carol)"]}`); !strings.Contains(text, `"data":[]`) {
		t.Errorf("a filter finds the name: %s", text)
	}
	for id, kept := range map[int64]string{change: `["incomplete","node2.lab.test"]`, verify: "node3.lab.test: it does not answer"} {
		if _, text := r.as("read", "GET", fmt.Sprint("/2/jobs/", id), ""); !strings.Contains(text, kept) {
			t.Errorf("job %d lacks %s: %s", id, kept, text)
		}
	}
}

// TestG4OnlyRootCancelsRevocations, or archives them.
func TestG4OnlyRootCancelsRevocations(t *testing.T) {
	r := newStaffed(t)
	for _, op := range []string{`{"OP_ID":"OP_CLUSTER_ADMIN","remove":true}`, `{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO","after_removal":true}`} {
		id := r.queue("x", op)
		path := fmt.Sprint("/2/jobs/", id)
		if status, text := r.as("admin", "DELETE", path, ""); status != http.StatusForbidden {
			t.Errorf("%s: %d %s", op, status, text)
		}
		if got := r.ask("DELETE", path, ""); !strings.Contains(got.text, "canceled") {
			t.Errorf("root: %s", got.text)
		}
		if status, text := r.as("admin", "POST", "/2/jobs/archive", fmt.Sprintf(`{"ids":[%d]}`, id)); status != http.StatusForbidden {
			t.Errorf("archive %s: %d %s", op, status, text)
		}
	}
	other := r.queue("x", `{"OP_ID":"OP_NODE_REMOVE","rapi":true}`)
	r.as("write", "DELETE", fmt.Sprint("/2/jobs/", other), "")
	if _, text := r.as("write", "POST", "/2/jobs/archive", `{"age_seconds":0}`); !strings.Contains(text, fmt.Sprintf(`"archived":[%d]`, other)) {
		t.Error(text)
	}
}

func TestIgnoreHooksIsForRootsRevocations(t *testing.T) {
	r := newStaffed(t)
	const path = "/2/nodes/node4/modify?ignore-hooks=1"
	if status, text := r.as("admin", "POST", path, `{"offline":true}`); status != http.StatusForbidden {
		t.Errorf("over the network: %d %s", status, text)
	}
	for body, want := range map[string]int{`{"offline":true}`: http.StatusOK, `{"master_candidate":true}`: http.StatusBadRequest} {
		if got := r.ask("POST", path, body); got.status != want {
			t.Errorf("%s: %d %s", body, got.status, got.text)
		}
	}
}

// TestFailoverByMasterIsForRoot: the remote API does not move the master role then.
func TestFailoverByMasterIsForRoot(t *testing.T) {
	r := newStaffed(t)
	r.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{FailoverBy: new(cluster.FailoverByMaster)}})
	if status, text := r.as("admin", "POST", "/2/failover", `{"to":"node2"}`); status != http.StatusForbidden {
		t.Errorf("%d %s", status, text)
	}
	if got := r.ask("POST", "/2/failover", `{"to":"node2"}`); got.status == http.StatusForbidden {
		t.Errorf("root: %s", got.text)
	}
}
