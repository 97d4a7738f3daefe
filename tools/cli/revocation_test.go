package cli

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state/statetest"
	"rolekey/tools/cli/keys"
)

// TestCommandsShowRemainingAccess: without a terminal, each command that takes access away warns
// of the job's list and has it in its JSON. gnt-job exits as the command did.
func TestCommandsShowRemainingAccess(t *testing.T) {
	entry := remaining.Entry{Holder: remaining.Holder{Kind: remaining.Person, Name: "bob"}, Node: statetest.Name(2), Severity: remaining.Waiting}
	const incomplete = `[["incomplete","node2.lab.test"]]`
	for _, c := range []struct {
		p               Program
		command, result string
		code            int
	}{
		{Cluster, "admin remove bob", incomplete, ExitPending},
		{Node, "remove-tags node2 db", incomplete, ExitPending},
		{Cluster, "admin remove bob", `[["not_locked","node2.lab.test"]]`, ExitPending},
		{Cluster, "admin remove bob --dry-run", `[]`, ExitOK},
		{Cluster, "admin modify bob --unmanaged-too", `[["option","unmanaged-too"]]`, ExitOK},
		{Cluster, "renew-crypto --all --force", incomplete, ExitPending},
		{Node, "demote node2", `[]`, ExitOK},
		{Node, "remove node2", `[]`, ExitOK},
	} {
		m, u := peopleMaster(t), succeeds(c.result)
		if err := u.SetRemaining(remaining.List{entry}, cluster.FeatureLevel); err != nil {
			t.Fatal(err)
		}
		m.ends(u)
		r := m.script(c.p, strings.Fields(c.command+" --json")...)
		var out struct {
			Job       json.Number
			Remaining remaining.List
		}
		if err := json.Unmarshal([]byte(r.out), &out); err != nil || len(out.Remaining) != 1 || r.code != c.code || !strings.Contains(r.err, entry.AsFinding().Text) {
			t.Errorf("%s: %+v, %v", c.command, r, err)
		}
		watch, wait, info := m.script(Job, "watch", out.Job.String()), m.script(Job, "wait", out.Job.String()), m.script(Job, "info", out.Job.String())
		if watch.code != c.code || wait.code != c.code || !strings.Contains(watch.err, entry.AsFinding().Text) || !strings.Contains(info.out, "may still work") {
			t.Errorf("%s: watch %+v, wait %+v, info %+v", c.command, watch, wait, info)
		}
	}
}

// TestRenewalNamesPeople: a person who may know new keys makes the renewal incomplete, and is no node.
func TestRenewalNamesPeople(t *testing.T) {
	m := peopleMaster(t)
	m.ends(succeeds(`[["incomplete","person bob"]]`))
	r := m.script(Cluster, "renew-crypto", "--all", "--force")
	if r.code != ExitPending || !strings.Contains(r.err, "person bob: lost access during the renewal, and may know new keys") || strings.Contains(r.err, "not complete on") || strings.Contains(r.err, "have been replaced") {
		t.Errorf("%+v", r)
	}
	r = m.script(Cluster, "renew-crypto", "--all", "--force", "--json")
	var out keys.RenewReport
	if err := json.Unmarshal([]byte(r.out), &out); err != nil || r.code != ExitPending || !slices.Equal(out.Incomplete, []string{"person bob"}) {
		t.Errorf("--json: %+v, %v", r, err)
	}
}

func TestRemovalSaysItsResult(t *testing.T) {
	m := peopleMaster(t)
	m.ends(succeeds(`[["ssh_key_removed","SHA256:x"]]`))
	if r := m.script(Cluster, "admin", "remove", "bob"); r.code != ExitOK || !strings.Contains(r.err, "Removed administrator bob") || !strings.Contains(r.err, "Remaining access of bob: none") {
		t.Errorf("%+v", r)
	}
	if r := m.script(Cluster, "admin", "remove", "bob", "--json"); !strings.Contains(r.out, `"remaining": []`) {
		t.Errorf("--json: %+v", r)
	}
}

func TestRemovalNamesCanceledJobsInJSON(t *testing.T) {
	m := peopleMaster(t)
	m.ends(succeeds(`[["job_canceled","7"],["job_canceled","12"]]`))
	r := m.script(Cluster, "admin", "remove", "bob", "--json")
	var out struct {
		Changes  [][2]string
		Canceled []int64 `json:"canceled_jobs"`
	}
	if err := json.Unmarshal([]byte(r.out), &out); err != nil || !slices.Equal(out.Canceled, []int64{7, 12}) || len(out.Changes) > 0 {
		t.Errorf("%+v, %v", r, err)
	}
}
