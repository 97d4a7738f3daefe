package jobs

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// NewUnitsWorld gives all nodes a grant that reloads web.service and one that restarts etcd.service.
func NewUnitsWorld(t *testing.T) *world {
	w := newWorld(t, 4, 3)
	w.describe(grants.Config{Authorities: []string{"services"}, Grants: []grants.Grant{
		{Name: "etcd", To: []string{grants.ToAll}, Trust: "services", Restart: "etcd.service"},
		{Name: "web", To: []string{grants.ToAll}, Trust: "services", Reload: "web.service"},
	}})
	return w
}

const bringRevocation = `{"OP_ID":"OP_CLUSTER_GRANTS","revoked":true}`

// TestJobsJudgeUnits: what a job makes of the units of node 4, and how long it waits for them.
func TestJobsJudgeUnits(t *testing.T) {
	listFor := func(d time.Duration, u rpc.UnitReport) func(*rpc.GrantsReport, time.Duration) {
		return func(r *rpc.GrantsReport, passed time.Duration) {
			if passed < d {
				r.Units = []rpc.UnitReport{u}
			}
		}
	}
	dieAfter := func(d time.Duration) func(*rpc.GrantsReport, time.Duration) {
		return func(r *rpc.GrantsReport, passed time.Duration) {
			r.Services = []rpc.ServiceReport{{Unit: "web.service", Died: passed >= d}}
		}
	}
	stale := func(r *rpc.GrantsReport, _ time.Duration) {
		r.Services = []rpc.ServiceReport{{Unit: "etcd.service", StaleCRL: []string{"etcd", "made-up"}}}
	}
	const dead = "WARNING: service web.service on node4.lab.test: ended at the last reload or restart"
	for name, c := range map[string]struct {
		op          string
		spoil       func(r *rpc.GrantsReport, passed time.Duration)
		answer, log string
		limit       time.Duration
	}{
		"slow reload":         {bringRevocation, listFor(8*time.Second, rpc.UnitReport{Unit: "web.service", Pending: true, Problem: "it runs"}), "", "", 10 * time.Second},
		"endless reload":      {bringRevocation, listFor(time.Hour, rpc.UnitReport{Unit: "web.service", Pending: true}), "the reload of unit web.service has not finished yet", "", newCertificatesLimit},
		"waiting restart":     {bringRevocation, listFor(time.Hour, rpc.UnitReport{Unit: "etcd.service", Pending: true, Restart: true}), "", "etcd.service on node4.lab.test: will restart in turn", 0},
		"blocked restart":     {bringRevocation, listFor(time.Hour, rpc.UnitReport{Unit: "etcd.service", Pending: true, Restart: true, Blocked: true}), "", "allow-restart etcd.service", 0},
		"failed restart":      {bringRevocation, listFor(time.Hour, rpc.UnitReport{Unit: "etcd.service", Restart: true, Problem: "masked"}), "former files: masked", "", 2 * servicesFailed},
		"dead":                {bringRevocation, dieAfter(0), "unit web.service ended at its last reload", dead, 2 * servicesFailed},
		"dies a moment later": {bringGrants, dieAfter(100 * time.Millisecond), "unit web.service ended at its last reload", dead, 2 * servicesFailed},
		"stale list":          {bringRevocation, stale, "", "service etcd.service on node4.lab.test: a revocation restarts nothing", 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, began := NewUnitsWorld(t), time.Now()
				w.at(4).services.spoil = func(r *rpc.GrantsReport) { c.spoil(r, time.Since(began)) }
				j, answer := w.finish(w.submit(c.op)), ""
				for _, u := range j.Unreachable {
					answer += u.Node + ": " + u.Answer
				}
				if j.Status != state.JobSuccess || !strings.Contains(answer, c.answer) || c.answer == "" && answer != "" || !strings.Contains(logOf(j), c.log) || time.Since(began) > c.limit {
					t.Errorf("job is %s after %s; %q; log %q", j.Status, time.Since(began), answer, logOf(j))
				}
			})
		})
	}
}
