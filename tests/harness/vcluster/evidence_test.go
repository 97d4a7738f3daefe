package vcluster

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/noded/system/systemtest"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/suite"
)

func (c *Cluster) fetchGrantsStatus() (status wire.GrantsStatus) {
	c.t.Helper()
	c.Await(Limit, func() error { return c.callMaster(http.MethodGet, "/2/grants/status", nil, &status) })
	return status
}

// describeWeb returns what the status says about the grant web on a node.
func (m *mesh) describeWeb(n *Node) string {
	for _, node := range m.fetchGrantsStatus().Nodes {
		if strings.HasPrefix(node.Node, n.Short()+".") {
			return fmt.Sprintf("%+v", node.Grants)
		}
	}
	return ""
}

// TestRotationWaitsForIgnoredReload, also if root has asked for it, and after a restart of noded, a
// reboot and a failover. The master asks all the time, so noded reads the files again and again.
func TestRotationWaitsForIgnoredReload(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		m, deaf := newMesh(c, meshReloaded, systemtest.Unit{}), c.Node(4)
		m.install(deaf, systemtest.Unit{Reload: func() {}})
		_, waiting := m.renewAuthorities()
		m.wantText(waiting, "mesh.service on node4", "reads ca.pem when it starts", "restart instead of reload", "--step")
		c.WantAgreement(agreement.Failure{Code: "service-problem", Text: "mesh.service on node4"})
		m.wantText(m.describeWeb(deaf), "Status:problem", "not done so for its reload")
		deaf.Stop()
		deaf.Start()
		m.moveMaster()
		m.wantWaiting(grants.PhaseTrust, 8*time.Second)
		deaf.Stop()
		deaf.Systemd.Reboot()
		deaf.Start()
		m.wantWaiting(grants.PhaseIssue, 8*time.Second)
		c.must(c.callMaster(http.MethodPut, "/2/grants", wire.GrantsPut{Text: meshRestarted}, new(wire.GrantsPlan)))
		m.awaitFinished()
	})
}

// TestRotationNamesIdleUnit: a unit that reads its files on demand holds up no phase.
func TestRotationNamesIdleUnit(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		m, idle := newMesh(c, meshReloaded, systemtest.Unit{}), c.Node(3)
		m.giveUp(idle)
		c.Pass(2 * time.Second)
		idle.Systemd.Install(meshUnit, systemtest.Unit{})
		idle.Systemd.Start(meshUnit)
		log, _ := m.renewAuthorities()
		m.wantText(log, "unconfirmed", "mesh.service on node3")
		c.must(m.checkFinished())
		m.wantText(m.describeWeb(idle), "Status:ok", "is unconfirmed")
		c.Pass(10 * time.Second) // or it would have died of its reload
		idle.Systemd.Crash(meshUnit)
		c.WantAgreement(agreement.Failure{Code: "service-problem", Text: "mesh.service on node3"})
		m.wantText(m.describeWeb(idle), "Status:problem", "has failed")
	})
}

// awaitServiceCounts waits until the status has these counts, and returns it.
func (c *Cluster) awaitServiceCounts(want grants.ServiceCounts) (status wire.Status) {
	c.t.Helper()
	c.Await(2*time.Minute, func() (err error) {
		if status, err = readJSON[wire.Status](c.Master(), "/2/status"); err == nil && status.Services != want {
			return fmt.Errorf("the status counts %+v, want %+v", status.Services, want)
		}
		return err
	})
	return status
}

// TestUnconfirmedUnitsAreNamedEverywhere: the reloaded units open their files, which confirms nothing.
func TestUnconfirmedUnitsAreNamedEverywhere(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		m, stopped := newMesh(c, meshReloaded, systemtest.Unit{}), c.Node(3)
		c.Pass(10 * time.Second) // or it would have died of its reload
		m.giveUp(stopped)
		stopped.Systemd.Stop(meshUnit)
		var repeated, applied, renewed wire.GrantsPlan
		c.must(c.callMaster(http.MethodPut, "/2/grants", wire.GrantsPut{Text: meshReloaded, DryRun: true}, &repeated))
		if !slices.Equal(repeated.UnconfirmedUnchanged, repeated.Unconfirmed) {
			t.Errorf("notes of unchanged grants: got %q, want %q", repeated.UnconfirmedUnchanged, repeated.Unconfirmed)
		}
		changed := strings.Replace(meshReloaded, "to = ['all']\n", "to = ['all']\nlifetime = '20d'\n", 1)
		c.must(c.callMaster(http.MethodPut, "/2/grants", wire.GrantsPut{Text: changed, DryRun: true}, &applied))
		c.must(c.callMaster(http.MethodPost, "/2/grants/renew", wire.GrantRenew{Grant: "web"}, &renewed))
		if got := slices.Concat(applied.UnconfirmedUnchanged, renewed.UnconfirmedUnchanged); len(got) > 0 {
			t.Errorf("changed grants: got %q as unchanged, want none", got)
		}
		for _, plan := range []wire.GrantsPlan{repeated, applied, renewed} {
			m.wantText(fmt.Sprint(plan.Unconfirmed), "node2.vc.test, unit mesh.service is unconfirmed", "add check", "node3.vc.test, unit mesh.service is stopped")
		}
		c.Job(renewed.Job)
		status := c.awaitServiceCounts(grants.ServiceCounts{Unconfirmed: 2, Stopped: 1})
		if m.wantText(status.Headline, "2 services are unconfirmed and 1 service is stopped"); status.Level != finding.OK {
			t.Errorf("the status is %+v", status)
		}
		m.wantText(m.describeWeb(stopped), "Status:ok", "Evidence:stopped")
		list, _ := c.Must(Candidate(c.other(), false)).ListFindings()
		m.wantText(fmt.Sprint(list.SelectCode("reload-unconfirmed")), "mesh.service on node1", "mesh.service on node2")
		m.wantText(fmt.Sprint(list.SelectCode("service-stopped")), "mesh.service on node3")
		m.awaitFinished()
		stopped.Systemd.Start(meshUnit)
		c.awaitServiceCounts(grants.ServiceCounts{Unconfirmed: 2, Confirmed: 1})
		stopped.Systemd.Crash(meshUnit)
		m.wantText(c.awaitServiceCounts(grants.ServiceCounts{Unconfirmed: 2, Failed: 1}).Headline, "attention")
	})
}

// TestFormerCandidateGetsItsTurns: its restarts are blocked, because the unit is a stopped standby elsewhere.
func TestFormerCandidateGetsItsTurns(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		m, only := newMesh(c, meshRestarted, systemtest.Unit{StartTime: 2 * time.Second}), c.other()
		for _, n := range c.Nodes {
			if n != only {
				n.Systemd.Stop(meshUnit)
				m.giveUp(n)
			}
		}
		m.demoteOne()
		m.awaitFinished()
		a, err := m.readAuthority()
		if c.must(err); only.Systemd.CountRestarts(meshUnit) != 3 || len(a.LeftBehind) > 0 {
			t.Errorf("%d restarts; left behind: %v", only.Systemd.CountRestarts(meshUnit), a.LeftBehind)
		}
	})
}

func TestLeftBehindIsNamedAsCutOff(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		m, lost := newMesh(c, meshReloaded, systemtest.Unit{}), c.other()
		m.install(lost, failingReload)
		m.giveUp(m.demoteOne())
		m.awaitFinished()
		c.WantAgreement(agreement.Failure{Code: "service-problem", Text: "mesh.service on " + lost.Short()})
		m.wantText(m.describeWeb(lost), "mesh.service is cut off")
		lost.Systemd.Start(meshUnit)
		m.wantText(m.describeWeb(lost), "Status:ok")
	})
}

func TestDemotionNamesSecrets(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		findEntry := func(when string, want bool) (ids []string) {
			var list wire.Remaining
			c.must(c.callMaster(http.MethodGet, "/2/remaining", nil, &list))
			for _, e := range slices.DeleteFunc(list.Remaining, func(e remaining.Entry) bool { return e.Reason != remaining.KnownSecret }) {
				ids = append(ids, e.ID)
				c.wantEntriesInStatus(e)
			}
			if len(ids) > 0 != want {
				t.Fatalf("%s: the entries are %v", when, ids)
			}
			return ids
		}
		n := c.other()
		c.setSecret("first")
		j := c.Must(Candidate(n, false))
		if list, _ := j.ListFindings(); list.LeavesOpen() || !strings.Contains(fmt.Sprint(list.SelectCode("secrets-known")), "token") {
			t.Errorf("the demotion says %+v", list)
		}
		c.must(c.callMaster(http.MethodPost, "/2/remaining/dismiss", wire.RemainingDismiss{IDs: findEntry("demoted", true)}, new(wire.RemainingDismissed)))
		findEntry("dismissed", false)
		c.Pass(time.Second)
		c.Must(Candidate(n, true))
		c.Must(Candidate(n, false))
		findEntry("demoted again", true)
		c.setSecret("second")
		findEntry("set again", false)
	})
}
