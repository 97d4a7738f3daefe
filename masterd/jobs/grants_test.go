package jobs

import (
	"encoding/binary"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"rolekey/internal/grants"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

func tagNode(op string, i int, fields string) string {
	return tagOp(op, "node", string(statetest.Name(i)), `"tags":["db"]`+fields)
}

// TestG5ServicesSettle: every operation that takes a grant away waits for the nodes that must
// follow, and asks no others.
func TestG5ServicesSettle(t *testing.T) {
	for name, c := range map[string]struct {
		op   string
		asks []int // by node; node 2 and 3 are candidates, 4 has the tag db
	}{
		"promote a node":   {modify(5, `"master_candidate":true`), []int{0, 0, 0, 0, 1}},
		"demote a node":    {modify(2, `"master_candidate":false,"auto_promote":true`), []int{1, 1, 1, 1, 1}},
		"set offline":      {modify(3, `"offline":true,"auto_promote":true`), []int{1, 1, 1, 1, 1}},
		"drain":            {modify(3, `"drained":true,"auto_promote":true`), []int{1, 1, 1, 1, 1}},
		"remove":           {remove(4), []int{1, 1, 1, 0, 1}},
		"add again":        {readd(3), []int{1, 1, 0, 1, 1}},
		"remove a tag":     {tagNode(opcode.TagsDel, 4, ""), []int{1, 1, 1, 1, 1}},
		"rename":           {rename(4, "web.lab.test"), []int{0, 0, 0, 1, 0}},
		"other parameters": {`{"OP_ID":"OP_CLUSTER_SET_PARAMS","lease_seconds":7}`, []int{0, 0, 0, 0, 0}},
		"verify":           {`{"OP_ID":"OP_CLUSTER_VERIFY"}`, []int{0, 0, 0, 0, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 5, 3)
			w.do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(4), AddTags: []string{"db"}})
			w.grant()
			j := w.finish(w.submit(c.op))
			if j.Status != state.JobSuccess || len(j.Unreachable) > 0 {
				t.Fatalf("job is %s: %s, unreachable %v", j.Status, j.Error, j.Unreachable)
			}
			w.mu.Lock()
			defer w.mu.Unlock()
			calls := w.calls[:slices.Index(w.calls, "change job-update")] // then the next job may begin
			got := make([]int, len(c.asks))
			for i := range got {
				for _, call := range calls {
					if call == "services "+string(statetest.Name(i+1)) {
						got[i]++
					}
				}
			}
			if !slices.Equal(got, c.asks) {
				t.Errorf("asked %v, want %v (%s)", got, c.asks, strings.Join(calls, ", "))
			}
		})
	}
}

// TestServicesCostNothingWithoutGrants: the calls of a job are the same as ever.
func TestServicesCostNothingWithoutGrants(t *testing.T) {
	w := newWorld(t, 4, 3)
	w.finish(w.submit(modify(4, `"master_candidate":true`)))
	w.finish(w.submit(modify(4, `"master_candidate":true`)))
	if got := w.asked(); slices.Max(got) > 0 {
		t.Errorf("asked %v", got)
	}
}

// TestRepeatedOperationAsksAll: an earlier job may not have reached all nodes.
func TestRepeatedOperationAsksAll(t *testing.T) {
	w := newWorld(t, 4, 3)
	w.grant()
	w.finish(w.submit(modify(4, `"master_candidate":false`)))
	if got := w.asked(); !slices.Equal(got, []int{1, 1, 1, 1}) {
		t.Errorf("asked %v", got)
	}
	if j := w.finish(w.submit(modify(9, `"master_candidate":false`))); j.Status != state.JobError || slices.Max(w.asked()) > 0 {
		t.Error("a request that was refused asks nodes")
	}
}

// TestReaddDoesNotWaitForTheOldMachine, which is lost or set up anew.
func TestReaddDoesNotWaitForTheOldMachine(t *testing.T) {
	for _, i := range []int{3, 4} { // a candidate, and a regular node
		w := newWorld(t, 4, 3)
		w.grant()
		w.at(i).up = false
		if j := w.finish(w.submit(readd(i))); j.Status != state.JobSuccess || len(j.Unreachable) > 0 || w.at(i).services.asked > 0 {
			t.Errorf("node %d: job is %s, unreachable %v", i, j.Status, j.Unreachable)
		}
	}
}

// TestServicesThatDoNotFollow are listed with the end of their certificates.
func TestServicesThatDoNotFollow(t *testing.T) {
	ends := statetest.Epoch.Add(time.Hour)
	for name, c := range map[string]struct {
		spoil  func(m *machine)
		answer string
	}{
		"a node that is away": {func(m *machine) { m.up = false }, ""},
		"a node that follows an earlier list": {
			func(m *machine) { m.services.older = true }, "its services do not have the newest lists of revoked certificates",
		},
		"a file that cannot be removed": {func(m *machine) {
			m.services.spoil = func(r *rpc.GrantsReport) {
				r.Grants = append(r.Grants, rpc.GrantReport{Name: "role", Problem: "read-only file system"})
			}
		}, "files of grant role, which it does not get any more, are still there: read-only file system"},
		"a full disk": {func(m *machine) {
			m.services.older = true
			m.services.spoil = func(r *rpc.GrantsReport) {
				r.Problem = "no space left on device"
				r.Grants = append(r.Grants, rpc.GrantReport{Name: "role", Problem: "the files are missing", Cause: rpc.GrantCauseFiles})
			}
		}, "its services do not have the newest lists of revoked certificates: no space left on device"},
		"a unit that cannot be reloaded": {func(m *machine) {
			m.services.spoil = func(r *rpc.GrantsReport) { r.Units = []rpc.UnitReport{{Unit: "x.service", Problem: "no\nunit"}} }
		}, "unit x.service still uses its former files: no; unit"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 4, 3)
				w.grant()
				c.spoil(w.at(2))
				j := w.finish(w.submit(modify(2, `"master_candidate":false,"auto_promote":true`)))
				if j.Status != state.JobSuccess || len(j.Unreachable) != 1 {
					t.Fatalf("job is %s: %s, unreachable %v", j.Status, j.Error, j.Unreachable)
				}
				u := j.Unreachable[0]
				if u.Node != "node2.lab.test" || u.Answer != c.answer || u.GrantsUntil == nil || u.GrantsUntil.Before(ends) || u.RPCUntil == nil {
					t.Errorf("unreachable %+v", u)
				}
				detail := j.Findings.SelectCode("node-unconfirmed")[0].Subjects[0].Detail
				if got, want := strings.Contains(detail, "RPC lease expires"), c.answer == ""; got != want {
					t.Errorf("%q names the end of the lease: %t, want %t", detail, got, want)
				}
				if last := j.Progress[len(j.Progress)-1].Text; last != "services: 3 of 4 nodes; missing: node2.lab.test" {
					t.Errorf("progress %q", last)
				}
				if !strings.Contains(logOf(j), "services on these nodes accept the revoked certificates. This ends by 20") {
					t.Errorf("log %q", logOf(j))
				}
			})
		})
	}
}

// TestServicesWithoutSystemd: the job does not wait for a reload that only root can do. It says
// so if it changed something there.
func TestServicesWithoutSystemd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 4, 3)
		w.grant()
		w.at(4).services.spoil = func(r *rpc.GrantsReport) {
			r.Units = []rpc.UnitReport{{Unit: "x.service", Problem: "no systemd", Manual: true}}
		}
		const why = "service x.service on node4.lab.test: reload these services yourself, because their nodes do not run systemd"
		for op, told := range map[string]string{
			modify(2, `"master_candidate":false,"auto_promote":true`): "WARNING: " + why + "; until then they accept the revoked certificates",
			bringGrants: "NOTICE: " + why,
			`{"OP_ID":"OP_CLUSTER_GRANTS","revoked":true}`:                               "WARNING: " + why + "; until then they accept the revoked certificates",
			tagOp(opcode.TagsSet, "node", string(statetest.Name(1)), `"tags":["other"]`): "",
		} {
			began := time.Now()
			j := w.finish(w.submit(op))
			if j.Status != state.JobSuccess || len(j.Unreachable) > 0 || time.Since(began) >= servicesFailed || !strings.Contains(logOf(j), told) || told == "" && strings.Contains(logOf(j), why) {
				t.Errorf("%s: job is %s after %s, unreachable %v, log %q", op, j.Status, time.Since(began), j.Unreachable, logOf(j))
			}
		}
	})
}

// TestLongListsDelayNoJob: after a loss in a cluster that has revoked many certificates, the job
// finds out at once until when the new ones count. Sixteen times as many certificates must not take
// much more than sixteen times as long.
func TestLongListsDelayNoJob(t *testing.T) {
	list := func(n int, until time.Time) *state.State {
		revoked := make([]state.Revoked, n)
		for i := range revoked {
			binary.BigEndian.PutUint32(revoked[i].Serial[:], uint32(i))
			revoked[i].Until = until
		}
		return &state.State{Grants: &state.Grants{Authorities: []state.GrantAuthority{{Name: "services", Revoked: revoked}}}}
	}
	takes := func(n int) time.Duration {
		ends := statetest.Epoch.Add(time.Hour)
		before, after := list(n, ends), list(n+1, ends)
		after.Grants.Authorities[0].Revoked[n].Until = statetest.Epoch
		began := readThreadTime(t)
		if got := findRevokedExpiry(before, after); !got.Equal(statetest.Epoch) {
			t.Errorf("until %s, want %s", got, statetest.Epoch)
		}
		return readThreadTime(t) - began
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var parts time.Duration
	for range 16 {
		parts += takes(state.MaxRevoked / 16)
	}
	if whole := takes(state.MaxRevoked); whole >= 4*parts {
		t.Errorf("the time grows with the square of the number: %v for one list, %v for its 16 parts", whole, parts)
	}
}

// readThreadTime returns the processor time of the calling thread, to which other programs add nothing.
func readThreadTime(t *testing.T) time.Duration {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now); err != nil {
		t.Fatal(err)
	}
	return time.Duration(now.Nano())
}

// TestG10RAPIGivesNoGrant: the job says what root must confirm.
func TestG10RAPIGivesNoGrant(t *testing.T) {
	w := newWorld(t, 4, 3)
	w.grant()
	j := w.finish(w.submit(tagNode(opcode.TagsSet, 4, `,"rapi":true`)))
	want := "node node4.lab.test: gets this only after root on the master has confirmed it: grants db. Remedy: if the change is intended, on node1.lab.test: gnt-cluster grants confirm node4.lab.test"
	if !strings.Contains(logOf(j), want) || w.State().GrantsOf(statetest.ID(4)).Item("db") != nil {
		t.Errorf("log %q", logOf(j))
	}
	if j = w.finish(w.submit(modify(4, `"vm_capable":false,"rapi":true`))); strings.Contains(logOf(j), "confirm") {
		t.Errorf("a later job repeats it: %q", logOf(j))
	}
}

const bringGrants = `{"OP_ID":"OP_CLUSTER_GRANTS"}`

// TestGrantsReachTheNodes: the job ends when all have their new certificates, and says who
// lacks what, and why.
func TestGrantsReachTheNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 4, 3)
		wantSuccess(t, w.finish(w.submit(bringGrants)), `null`)
		w.grant()
		for i := range 4 {
			w.at(i + 1).services = serviceSide{}
		}
		j := w.finish(w.submit(bringGrants))
		wantSuccess(t, j, `null`)
		if len(j.Unreachable) > 0 || strings.Contains(logOf(j), "WARNING") {
			t.Errorf("unreachable %v, log %q", j.Unreachable, logOf(j))
		}
		for _, n := range w.State().SortedNodes() {
			if got := w.machines[n.UUID].services.issuers; !slices.Equal(got, issuersOf(w.State(), n.UUID)) {
				t.Errorf("%s uses certificates of %v", n.Name, got)
			}
		}
		c := w.State().Grants.Config
		c.Grants = append(slices.Clone(c.Grants), grants.Grant{Name: "token", To: []string{grants.ToRegular}, Secret: "token"})
		w.describe(c)
		w.at(3).services.spoil = func(r *rpc.GrantsReport) {
			r.Grants = []rpc.GrantReport{{Name: "all", Missing: true, Problem: "there is no group web"}, {Name: "role", Outdated: true, Problem: "disk full"}}
		}
		w.at(4).services.spoil = func(r *rpc.GrantsReport) { r.Grants = []rpc.GrantReport{{Name: "token", Missing: true}} }
		j = w.finish(w.submit(bringGrants))
		wantSuccess(t, j, `null`)
		if line := "node node4.lab.test: the secret token has no value yet. Remedy: gnt-cluster secret set token <FILE"; !strings.Contains(logOf(j), line) {
			t.Errorf("%q is not in the log %q", line, logOf(j))
		}
		why := "it does not have grant all: there is no group web; its files of grant role are outdated: disk full"
		if len(j.Unreachable) != 1 || j.Unreachable[0].Node != "node3.lab.test" || j.Unreachable[0].Answer != why {
			t.Errorf("unreachable %v", j.Unreachable)
		}
	})
}
