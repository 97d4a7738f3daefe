package vcluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/noded/system/systemtest"
	"rolekey/tests/harness/suite"
)

// restoreAfter restores a backup from before some changes on a new machine. The three candidates
// are lost.
func (m *mesh) restoreAfter(id age.Identity, changes func()) {
	m.t.Helper()
	backup, err := m.Master().ClearBackup(id.(*age.X25519Identity))
	m.must(err)
	changes()
	lost := m.Nodes[:3]
	m.giveUp(lost...)
	m.wantText(strings.Join(m.restoreOnFresh(id, backup, true).Revived.CAWarnings, "\n"), "--new-service-authorities --now")
	m.install(m.Nodes[len(m.Nodes)-1], systemtest.Unit{})
	for _, n := range lost {
		m.Must(Change{ID: opcode.NodeSetParams, Node: string(n.Name), Offline: new(true), Force: true})
	}
}

// TestRotationAfterRestoreKeepsRevocations: a certificate that was revoked after the backup stays
// revoked, and no service is cut off.
func TestRotationAfterRestoreKeepsRevocations(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 5, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		m, n4, n5 := newMesh(c, meshReloaded, systemtest.Unit{}), c.Node(4), c.Node(5)
		var refusesStolen func() error
		m.restoreAfter(id, func() {
			c.change(state.KindNodeChange, state.NodeChange{Node: n5.ID, AddTags: []string{"db"}})
			c.Await(Limit, func() error { return n5.has("db", true) })
			stolen, err := certificates(n5.given("db", "cert.pem"))
			c.must(err)
			c.change(state.KindNodeChange, state.NodeChange{Node: n5.ID, DelTags: []string{"db"}})
			refusesStolen = func() error { return wantRefused(n4.accepts(stolen[0])) }
			c.Await(Limit, refusesStolen)
			c.Pass(time.Second)
			m.install(n5, failingReload)
		})
		m.wantWaiting(grants.PhaseTrust, 5*time.Second)
		if roots, err := certificates(n4.given("web", "ca.pem")); err != nil || len(roots) != 2 {
			t.Fatalf("node 4 has %d roots: %v", len(roots), err)
		}
		m.install(n5, systemtest.Unit{})
		m.watch(3*Limit, func() error {
			c.must(refusesStolen())
			return m.checkFinished()
		})
	})
}

// TestRotationAfterRestoreWithoutKeysWaitsForRoot: the root that the services trust was made after
// the backup. They keep their files until root says --now.
func TestRotationAfterRestoreWithoutKeysWaitsForRoot(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 5, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		m := newMesh(c, meshReloaded, systemtest.Unit{})
		m.restoreAfter(id, func() { m.renewAuthorities() })
		m.watch(Limit, func() error {
			if waiting := m.describeWaiting(); !strings.Contains(waiting, "Root continues it with: gnt-cluster renew-crypto --new-service-authorities --now") {
				return fmt.Errorf("waiting: %q", waiting)
			}
			return nil
		})
		c.Pass(15 * time.Second)
		if st, err := c.State(); err != nil || st.Grants.Held.IsZero() {
			t.Fatalf("the authorities were replaced: %v", err)
		}
		c.must(m.checkHandshakes())
		log, _ := m.renewAuthorities("now")
		m.wantText(log, "cut off", "node4")
		c.change(state.KindGrantsConfirm, state.GrantsConfirm{Nodes: []cluster.NodeID{c.Node(4).ID, c.Node(5).ID}})
		c.Await(Limit, func() error { return errors.Join(m.checkFinished(), m.checkHandshakes()) })
	})
}
