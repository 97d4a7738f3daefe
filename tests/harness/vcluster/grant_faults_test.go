package vcluster

import (
	"fmt"
	"net/http"
	"os"
	"testing"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/noded/system/systemtest"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/suite"
)

// checkNoWarning returns an error if the status has a warning or an error.
func (c *Cluster) checkNoWarning() error {
	status, err := readJSON[wire.Status](c.Master(), "/2/status")
	if err == nil && status.Level.Rank() >= finding.Warning.Rank() {
		return fmt.Errorf("the status has %+v, want no warning", status.Findings)
	}
	return err
}

func (c *Cluster) putGrantsText(text string) {
	c.t.Helper()
	c.must(c.callMaster(http.MethodPut, "/2/grants", wire.GrantsPut{Text: text}, new(wire.GrantsPlan)))
}

// TestStatusShowsFaultsOfGrants never runs grants status, which would refresh what the master knows.
func TestStatusShowsFaultsOfGrants(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
		c.offer()
		c.Node(2).Systemd.Install(meshUnit, systemtest.Unit{}) // A node without any unit has no systemd.
		for _, row := range []struct{ grant, text string }{
			{"secret = 'unset'", "grant extra has no value"},
			{"secret = 'token'\ngroup = 'no-such-group'", "files of grant extra"},
			{"secret = 'token'\nreload = 'missing.service'", "missing.service on node2"},
			{"secret = 'token'\nrestart = 'missing.service'", "missing.service on node2"},
		} {
			c.putGrantsText(offered + "[grant.extra]\nto = ['all']\n" + row.grant)
			c.WantAgreement(agreement.Failure{Severity: finding.Warning, Text: row.text})
			c.putGrantsText(offered)
			c.Await(agreement.Promised, c.checkNoWarning)
		}

		c.Pass(2 * time.Minute)
		c.must(os.Remove(c.Node(2).given("web", "key.pem")))
		c.WantAgreement(agreement.Failure{Code: "grant-problem", Node: "node2", Text: "files of grant web"})

		c.must(os.Mkdir(c.Node(1).given("stray", ""), 0o700))
		c.WantAgreement(agreement.Failure{Code: "grant-problem", Node: "node1", Text: "does not get"})
	})
}

func TestStatusShowsFailedReloadAfterAutomaticRenewal(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 1, Options{Lease: time.Minute}, func(t *testing.T, c *Cluster) {
		const hourly = "[authority.services]\n[grant.web]\nto = ['all']\ncertificate = 'services'\nlifetime = '1h'\nreload = 'mesh.service'\n"
		m, n := newMesh(c, hourly, failingReload), c.Node(1)
		renews := *m.fetchGrantsStatus().Nodes[0].Grants[0].Renews
		c.Pass(time.Until(renews) - time.Second)
		c.must(c.checkNoWarning())
		c.WantAgreement(agreement.Failure{Code: "service-problem", Severity: finding.Warning, Text: "mesh.service on node1"})

		n.Systemd.Start(meshUnit)
		c.Await(agreement.Promised, c.checkNoWarning)
	})
}

func TestRestartsInTurnRaiseNothing(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
		q := newQuorum(c, 20*time.Second, c.Nodes...)
		if found := c.runSecretSet("second"); found.FindWorst() != finding.Busy {
			t.Errorf("secret set: got %v, want only work in progress", found)
		}
		q.watch(3*time.Minute, func() error {
			c.must(c.checkNoWarning())
			return q.checkRestarts(1, q.members...)
		})
	})
}

// TestReloadsFailAfterRevocation: node 2 cannot reload without its grant, and node 3 has a typo in its
// configuration.
func TestReloadsFailAfterRevocation(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		for _, n := range c.Nodes {
			c.change(state.KindNodeChange, state.NodeChange{Node: n.ID, AddTags: []string{"web"}})
		}
		const tagged = "[authority.services]\n[grant.web]\nto = ['tag:web']\ncertificate = 'services'\nreload = 'mesh.service'\n"
		m, loser, typo := newMesh(c, tagged, systemtest.Unit{}), c.Node(2), c.Node(3)
		m.install(loser, failingReload)
		m.install(typo, failingReload)

		var job int64
		c.must(c.callMaster(http.MethodDelete, "/2/nodes/node2/tags", []string{"web"}, &job))
		found, _ := c.Job(job).ListFindings()
		m.wantText(fmt.Sprint(found.SelectCode("grant-lost")), "node2", "files are gone", "systemctl stop mesh.service")
		c.wantEntries(remaining.StaleCRL, "the reload of mesh.service has failed")

		loser.Stop()
		loser.Start()
		c.changeMaster()
		c.wantEntries(remaining.StaleCRL, "node3")
		c.WantAgreement(agreement.Failure{Code: "grant-lost", Node: "node2"})
		c.WantAgreement(agreement.Failure{Code: "service-problem", Text: "mesh.service on node3"})

		c.Pass(90 * time.Second) // The next attempt to reload is far away.
		loser.Systemd.Stop(meshUnit)
		typo.Systemd.Start(meshUnit)
		if got := c.fetchGrantsStatus().Nodes[1].Reloads; len(got) > 0 {
			t.Errorf("after the unit was stopped: got %+v, want no reload", got)
		}
		c.wantEntries(remaining.StaleCRL)
	})
}
