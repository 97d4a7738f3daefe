package vcluster

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/noded/system/systemtest"
	"rolekey/tests/harness/suite"
)

var failingReload = systemtest.Unit{FailsReload: true}

// TestRotationIsQuick: services that follow at once are through all phases in seconds.
func TestRotationIsQuick(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		m := newMesh(c, meshReloaded, systemtest.Unit{})
		if j := c.Must(Candidate(c.other(), false)); len(j.Unreachable) > 0 {
			t.Errorf("the demotion is not complete: %+v", j.Unreachable)
		}
		m.watch(5*time.Second, m.checkFinished) // each phase lasts a second after the last open
	})
}

// TestRotationWaitsForUnitThatCannotReload: it waits in each phase until root restarts the unit.
// Meanwhile jobs run and certificates are revoked.
func TestRotationWaitsForUnitThatCannotReload(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{}, func(t *testing.T, c *Cluster) {
		m, stuck, db := newMesh(c, meshReloaded, systemtest.Unit{}), c.Node(5), c.Node(1)
		c.change(state.KindNodeChange, state.NodeChange{Node: db.ID, AddTags: []string{"db"}})
		c.Await(Limit, func() error { return db.has("db", true) })
		stolen, err := certificates(db.given("db", "cert.pem"))
		c.must(err)
		m.install(stuck, systemtest.Unit{CannotReload: true})
		m.giveUp(c.other())
		c.Must(Offline(c.other(), true))
		m.wantWaiting(grants.PhaseTrust, 15*time.Second)
		m.wantText(m.describeWaiting(), "authority services", "mesh.service on node5", "--now")
		c.change(state.KindNodeChange, state.NodeChange{Node: db.ID, DelTags: []string{"db"}})
		m.watch(time.Second, func() error { return wantRefused(stuck.accepts(stolen[0])) })
		for _, next := range []grants.Phase{grants.PhaseIssue, grants.PhaseDrop} {
			stuck.Systemd.Start(meshUnit)
			m.wantWaiting(next, 5*time.Second)
		}
		stuck.Systemd.Start(meshUnit)
		m.awaitFinished()
	})
}

func wantRefused(err error) error {
	if err == nil {
		return errors.New("a revoked certificate is accepted")
	}
	return nil
}

// TestRotationWaitsForStoppedNoded: the services of that node go on, so they are awaited until it
// is back or offline.
func TestRotationWaitsForStoppedNoded(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, returns := range []bool{true, false} {
		Run(t, 5, Options{}, func(t *testing.T, c *Cluster) {
			m, away := newMesh(c, meshReloaded, systemtest.Unit{}), c.Node(5)
			away.Stop()
			m.demoteOne()
			m.wantWaiting(grants.PhaseTrust, 70*time.Second)
			m.wantText(m.describeWaiting(), "node5.vc.test (the node does not answer)")
			if returns {
				away.Start()
			} else {
				m.giveUp(away)
				c.Must(Offline(away, true))
			}
			m.awaitFinished()
		})
	}
}

// TestRotationAwaitsSlowReloads: a reload that still runs has not failed, so the command succeeds.
func TestRotationAwaitsSlowReloads(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		m := newMesh(c, meshReloaded, systemtest.Unit{ReloadTime: 4 * time.Second})
		if _, waiting := m.renewAuthorities(); waiting != "" {
			t.Error(waiting)
		}
		c.must(m.checkFinished())
	})
}

// TestRotationAwaitsTurns: the command succeeds, although the turns of each phase take over half a minute.
func TestRotationAwaitsTurns(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		m := newMesh(c, meshRestarted, systemtest.Unit{StartTime: time.Second})
		if _, waiting := m.renewAuthorities(); waiting != "" {
			t.Error(waiting)
		}
		c.must(m.checkFinished())
	})
}

// TestRotationWithRestarts: the turns take longer than the demoted node is awaited, and it is not
// cut off, because that time is not its own.
func TestRotationWithRestarts(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		m := newMesh(c, meshRestarted, systemtest.Unit{CannotReload: true, StartTime: time.Second})
		m.demoteOne()
		m.watch(5*Limit, m.checkFinished) // twelve turns of 11 seconds
	})
}

// TestRotationAwaitsFormerCandidateForAMinute in all phases together, also under two masters.
func TestRotationAwaitsFormerCandidateForAMinute(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		m, lost := newMesh(c, meshReloaded, systemtest.Unit{}), c.other()
		m.install(lost, failingReload)
		m.demoteOne()
		began := c.Now()
		m.wantWaiting(grants.PhaseTrust, 30*time.Second)
		m.moveMaster()
		m.giveUp(lost)
		m.watch(began+time.Minute-c.Now(), m.checkFinished)
	})
}

// TestRotationContinuesUnderEachMaster: the master moves while each phase waits.
func TestRotationContinuesUnderEachMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{}, func(t *testing.T, c *Cluster) {
		m, stuck := newMesh(c, meshReloaded, systemtest.Unit{}), c.Node(5)
		m.install(stuck, failingReload)
		m.demoteOne()
		for _, phase := range []grants.Phase{grants.PhaseTrust, grants.PhaseIssue, grants.PhaseDrop} {
			m.awaitPhase(phase)
			m.moveMaster()
			m.wantWaiting(phase, 3*time.Second)
			stuck.Systemd.Start(meshUnit)
		}
		m.awaitFinished()
	})
}

// TestRotationAfterSecondDemotion in each phase: in the end, no root is left whose key a former
// candidate knows.
func TestRotationAfterSecondDemotion(t *testing.T) {
	suite.Require(t, suite.Slow)
	phases := []grants.Phase{grants.PhaseTrust, grants.PhaseIssue, grants.PhaseDrop}
	for at, roots := range []int{2, 3, 2} {
		t.Run(string(phases[at]), func(t *testing.T) {
			suite.KeepInCI(t, phases[at] == grants.PhaseIssue)
			Run(t, 6, Options{}, func(t *testing.T, c *Cluster) {
				m, stuck := newMesh(c, meshReloaded, systemtest.Unit{}), c.Node(6)
				c.Must(Candidate(c.Node(4), true))
				c.Must(Candidate(c.Node(5), true))
				m.install(stuck, failingReload)
				m.demoteOne()
				for _, phase := range phases[:at] {
					m.wantWaiting(phase, time.Second)
					stuck.Systemd.Start(meshUnit)
				}
				m.wantWaiting(phases[at], time.Second)
				known := c.serviceRoots()
				m.demoteOne()
				m.wantWaiting(grants.PhaseTrust, time.Second)
				if now := c.serviceRoots(); len(now) != roots || slices.Contains(known, now[len(now)-1]) {
					t.Errorf("%d roots, want %d, of which the last is unknown", len(now), roots)
				}
				m.install(stuck, systemtest.Unit{})
				m.awaitFinished()
				c.must(c.none(known, c.serviceRoots))
			})
		})
	}
}

// TestRotationWithoutUnitsTakesSteps: it is manual, and root restarts the services between the steps.
func TestRotationWithoutUnitsTakesSteps(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		m := newMesh(c, meshWithoutUnit, systemtest.Unit{})
		m.demoteOne()
		m.takeAllSteps()
	})
}

// takeAllSteps finishes a manual rotation.
func (m *mesh) takeAllSteps() {
	m.t.Helper()
	m.wantWaiting(grants.PhaseTrust, 5*time.Second)
	m.wantText(m.describeWaiting(), "grant web on node", "--new-service-authorities --step")
	m.restartAll()
	log, _ := m.renewAuthorities("step", "dry_run")
	m.wantText(log, "the next root issues")
	m.wantWaiting(grants.PhaseTrust, time.Second)
	_, waiting := m.renewAuthorities("step")
	m.wantText(waiting, "use certificates of its new root")
	m.wantWaiting(grants.PhaseIssue, 5*time.Second)
	m.restartAll()
	log, waiting = m.renewAuthorities("step")
	m.wantText(log, "accept the former root until they read ca.pem again", "grant web on node")
	m.restartAll()
	m.must(m.checkFinished())
	if log, again := m.renewAuthorities("step"); waiting+again != "" || !strings.Contains(log, "no step to take") {
		m.t.Errorf("after the last step: %s %s %s", waiting, again, log)
	}
}

// TestRotationTakesCommandAsConfirmation for grants without a unit, also after it has returned. Other
// causes are none.
func TestRotationTakesCommandAsConfirmation(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		m := newMesh(c, meshWithoutUnit, systemtest.Unit{})
		m.members = nil
		c.Node(4).Stop()
		log, waiting := m.renewAuthorities()
		m.wantText(log, "takes this command as your confirmation", "grant web on node1.vc.test, node2")
		m.wantText(waiting, "node4", "cannot continue by itself", "systemctl restart rolekey-noded")
		m.moveMaster()
		c.Node(4).Start()
		m.awaitFinished()
		_, waiting = m.renewAuthorities("new_cluster_certificate", "new_signing_keys", "new_gossip_key", "new_ssh_keys")
		m.wantText(waiting, "--step")
		m.wantWaiting(grants.PhaseTrust, time.Second)
	})
}

// TestRotationOfManualAuthority: neither the command nor a step passes a unit that has not confirmed,
// unless root says --now.
func TestRotationOfManualAuthority(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		m, stuck := newMesh(c, meshManual, systemtest.Unit{}), c.Node(4)
		m.install(stuck, failingReload)
		m.renewAuthorities()
		_, waiting := m.renewAuthorities("step")
		m.wantText(waiting, "mesh.service on node4")
		stuck.Systemd.Start(meshUnit)
		m.wantWaiting(grants.PhaseTrust, 12*time.Second)
		m.renewAuthorities("step")
		m.wantWaiting(grants.PhaseIssue, time.Second)
		m.giveUp(stuck)
		log, waiting := m.renewAuthorities("step", "now")
		m.wantText(log, "are cut off", "mesh.service on node4.vc.test:")
		m.wantText(waiting, "no service trusts its former root", "systemctl reload mesh.service", "systemctl try-restart mesh.service")
		stuck.Systemd.Start(meshUnit)
		m.awaitFinished()
	})
}

// TestRotationNowNamesWhoIsCutOff, also in the dry run.
func TestRotationNowNamesWhoIsCutOff(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		m, away := newMesh(c, meshManual, systemtest.Unit{}), c.Node(4)
		away.Stop()
		m.renewAuthorities()
		known := c.serviceRoots()
		for _, flags := range [][]string{{"now", "dry_run"}, {"now"}} {
			c.must(m.checkPhase(grants.PhaseTrust))
			log, _ := m.renewAuthorities(flags...)
			m.wantText(log, "cut off until you restart them", "mesh.service on node4.vc.test:")
		}
		c.must(errors.Join(m.checkPhase(grants.PhaseDrop), c.none(known, c.serviceRoots)))
		away.Start()
		c.Await(Limit, func() error { return errors.Join(m.checkFinished(), m.checkHandshakes()) })
	})
}

// TestRotationEndsBeforeRootExpires: a manual authority stops waiting when half of the time that was
// left is over.
func TestRotationEndsBeforeRootExpires(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		const left = 80 * time.Second
		m := newMeshSince(c, meshManual, systemtest.Unit{}, time.Now().Add(left-grants.LifetimeCA))
		ends := c.Now() + left
		m.wantWaiting(grants.PhaseTrust, left/4)
		m.watch(left/2, func() error { return m.checkPhase(grants.PhaseIssue) })
		m.wantWaiting(grants.PhaseIssue, ends-c.Now()-10*time.Second)
		m.awaitFinished()
	})
}
