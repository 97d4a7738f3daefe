package vcluster

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/internal/grants"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/statuspage"
	"rolekey/noded/system/systemtest"
	"rolekey/rpc"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/suite"
)

// waitingGrants has an authority that waits for root, and one that waits for a unit.
const waitingGrants = `
[authority.outside]
renew = "manual"
[authority.inside]
[grant.db]
to = ["tag:db"]
certificate = "outside"
[grant.web]
to = ["tag:db"]
certificate = "inside"
reload = "web.service"
`

// waiter is a cluster whose last node has waitingGrants.
type waiter struct {
	*ward
	server *Node
}

func newWaiter(c *Cluster) *waiter {
	w := &waiter{&ward{crowd: &crowd{Cluster: c}}, c.Nodes[len(c.Nodes)-1]}
	w.server.Systemd.Install("web.service", systemtest.Unit{})
	c.change(state.KindNodeChange, state.NodeChange{Node: w.server.ID, AddTags: []string{"db"}})
	var plan wire.GrantsPlan
	w.callMaster(http.MethodPut, "/2/grants", wire.GrantsPut{Text: waitingGrants}, &plan)
	c.Job(plan.Job)
	return w
}

func (w *waiter) callMaster(verb, path string, body, reply any) {
	w.t.Helper()
	client := rpc.NewLocalClient(w.Master().dialMasterd)
	defer client.Close()
	w.must(client.Do(w.t.Context(), verb, path, body, reply))
}

// runJob runs a job that must succeed on all nodes, and returns it with its log.
func (w *waiter) runJob(verb, path string, body any) (j *state.Job, log string) {
	w.t.Helper()
	var id int64
	w.callMaster(verb, path, body, &id)
	j = w.Job(id)
	for _, e := range slices.Concat(j.Log...) {
		log += e.Text + "\n"
	}
	if j.Status != state.JobSuccess || len(j.Unreachable) > 0 {
		w.t.Fatalf("%s: %s %s %v\n%s", path, j.Status, j.Error, j.Unreachable, log)
	}
	return j, log
}

func (w *waiter) findOtherCandidate() *Node {
	st, err := w.State()
	w.must(err)
	return w.Nodes[slices.IndexFunc(w.Nodes, func(n *Node) bool {
		return n.ID != st.Master && n != w.server && st.Node(n.ID) != nil && st.Node(n.ID).Flags.MasterCandidate
	})]
}

func listKnownRoots(list remaining.List) (names []string) {
	for _, e := range list {
		if e.Reason == remaining.KnownRoot && e.Severity == remaining.Listed {
			names = append(names, e.Holder.Name)
		}
	}
	return names
}

func (w *waiter) wantTexts(where, text string, wants ...string) {
	w.t.Helper()
	for _, want := range wants {
		if !strings.Contains(text, want) {
			w.t.Errorf("%s lacks %q:\n%s", where, want, text)
		}
	}
}

// TestLossOfRoleNamesRotations: each way to lose the role, and its dry run, names both authorities.
func TestLossOfRoleNamesRotations(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, c := range map[string]struct {
		verb, path string
		body       any
	}{
		"demote":  {http.MethodPost, "/modify", wire.NodeModify{MasterCandidate: new(false), AutoPromote: true}},
		"drain":   {http.MethodPost, "/modify", wire.NodeModify{Drained: new(true), AutoPromote: true}},
		"offline": {http.MethodPost, "/modify", wire.NodeModify{Offline: new(true), AutoPromote: true}},
		"remove":  {http.MethodDelete, "", nil},
		"readd":   {http.MethodPost, "/readd", struct{}{}},
	} {
		t.Run(name, func(t *testing.T) {
			suite.KeepInCI(t, name == "demote" || name == "remove")
			Run(t, 5, Options{}, func(t *testing.T, cl *Cluster) {
				w := newWaiter(cl)
				path, on := "/2/nodes/"+w.findOtherCandidate().Short()+c.path, " on "+string(w.server.Name)
				for _, query := range []string{"?dry-run=1", ""} {
					if names := listKnownRoots(w.readRemaining()); len(names) > 0 {
						t.Fatalf("before the change: %q", names)
					}
					j, log := w.runJob(c.verb, path+query, c.body)
					w.wantTexts(path+query, log, "authority outside waits", "grant db"+on, "--step --authority outside",
						"authority inside: ", "continues automatically", `needs renew = "manual"`, "authority inside: the rotation waits for no client")
					if strings.Contains(log, "--now") {
						t.Errorf("%s offers to cut services off:\n%s", path+query, log)
					}
					if names := listKnownRoots(j.ListRemaining()); !slices.Equal(names, []string{"inside", "outside"}) {
						t.Errorf("%s: the job lists %q", path+query, names)
					}
				}
			})
		})
	}
}

// TestRotationIsNamedOnlyByItsCause: the repeated demotion names it, and other jobs do not.
func TestRotationIsNamedOnlyByItsCause(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 6, Options{}, func(t *testing.T, c *Cluster) {
		demote := wire.NodeModify{MasterCandidate: new(false), AutoPromote: true}
		bare := &waiter{&ward{crowd: &crowd{Cluster: c}}, nil}
		first := bare.findOtherCandidate()
		if _, log := bare.runJob(http.MethodPost, "/2/nodes/"+first.Short()+"/modify", demote); strings.Contains(log, "authorit") {
			t.Errorf("without authorities:\n%s", log)
		}
		w := newWaiter(c)
		path := "/2/nodes/" + w.findOtherCandidate().Short() + "/modify"
		w.runJob(http.MethodPost, path, demote)
		_, log := w.runJob(http.MethodPost, path, demote)
		w.wantTexts("the repeated demotion", log, "authority outside waits")
		if _, log := w.runJob(http.MethodDelete, "/2/nodes/"+first.Short(), nil); strings.Contains(log, "authorit") {
			t.Errorf("the removal of a regular node:\n%s", log)
		}
	})
}

// checkSurfaces checks all that shows the waiting rotation of the manual authority.
func (w *waiter) checkSurfaces(mark string, level statuspage.Level, alerts ...string) {
	w.t.Helper()
	w.Await(Limit, func() error { return w.Master().checkPage(level, "authority outside: the rotation") })
	w.WantAgreement(agreement.Failure{Code: "rotation", Text: "outside"})
	report := w.verifyAndForget()
	w.wantTexts("verify", report, mark+": cluster : since ", "authority outside waits", "grant db on "+string(w.server.Name))
	if mark != "ERROR" && strings.Contains(report, "ERROR") || strings.Count(report, "authority outside") != 1 {
		w.t.Errorf("verify:\n%s", report)
	}
	status, err := readJSON[wire.GrantsStatus](w.Master(), "/2/grants/status")
	w.must(err)
	if a := status.Authorities[1]; a.Renew != grants.RenewManual || a.Rotation == nil || !a.Rotation.Exposed || a.Overdue != (mark == "ERROR") {
		w.t.Errorf("the status: %+v", status.Authorities)
	}
	w.awaitKnownRoots("outside")
	w.recordAlerts(mark, alerts...)
}

func (w *waiter) awaitKnownRoots(want ...string) {
	w.t.Helper()
	w.Await(Limit, func() error {
		if got := listKnownRoots(w.readRemaining()); !slices.Equal(got, want) {
			return fmt.Errorf("the list has the roots of %q, want %q", got, want)
		}
		return nil
	})
	w.wantEntriesInStatus(w.readRemaining()...)
}

// TestDayOfWaiting: a rotation is a warning for a day, also across a restart of all nodes, and then
// an error and an alert. Its entry lasts until the service has dropped the former root.
func TestDayOfWaiting(t *testing.T) {
	suite.Require(t, suite.Slow)
	var cases []alertCase
	Run(t, 5, Options{Lease: healthLease, SSHDays: 7}, func(t *testing.T, c *Cluster) {
		w := newWaiter(c)
		c.Must(Candidate(w.findOtherCandidate(), false))
		due := c.Now() + grants.RotationOverdue
		w.awaitKnownRoots("outside")
		for _, n := range c.Nodes {
			n.Stop()
		}
		c.Pass(due - c.Now() - 3*time.Minute)
		for _, n := range c.Nodes {
			n.Start()
		}
		c.Pass(time.Minute)
		w.checkSurfaces("WARNING", statuspage.LevelWarning)
		c.Pass(due - c.Now())
		w.checkSurfaces("ERROR", statuspage.LevelError, "RotationOverdue", "StatusError")

		step := wire.Renew{Authorities: true, Step: true}
		w.runJob(http.MethodPut, "/2/renew-crypto", step)
		w.awaitKnownRoots("outside")
		w.runJob(http.MethodPut, "/2/renew-crypto", step)
		w.awaitKnownRoots()
		c.Await(Limit, func() error { return c.Master().checkPage(statuspage.LevelOK, "1 service is unconfirmed") })
		w.recordAlerts("finished")
		cases = w.alerts
	})
	checkAlerts(t, cases)
}
