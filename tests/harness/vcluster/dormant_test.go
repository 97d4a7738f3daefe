package vcluster

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/noded/system/systemtest"
	"rolekey/pki/services"
	"rolekey/tests/harness/suite"
)

// putGrants applies a grants file, and fails unless its job reaches all nodes.
func (c *Cluster) putGrants(text string) (warnings string) {
	c.t.Helper()
	var plan wire.GrantsPlan
	c.must(c.callMaster(http.MethodPut, "/2/grants", wire.GrantsPut{Text: text}, &plan))
	if plan.Job != 0 {
		if j := c.Job(int64(plan.Job)); j.Status != state.JobSuccess || len(j.Unreachable) > 0 {
			c.t.Errorf("the job is %s, and has not reached %+v", j.Status, j.Unreachable)
		}
	}
	return strings.Join(plan.Warnings, "\n")
}

// TestRestoreKeepsDormantAuthority: the CA returns with its key after a restore, and is rotated.
func TestRestoreKeepsDormantAuthority(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		const vpn = "[authority.vpn]\nrenew = 'manual'\n[grant.vpn]\nto = ['all']\ncertificate = 'vpn'\n"
		n := c.Node(4)
		c.putGrants(vpn)
		roots, err := certificates(n.given("vpn", "ca.pem"))
		c.must(err)
		c.putGrants("# none\n")

		backup, err := c.Master().ClearBackup(id.(*age.X25519Identity))
		c.must(err)
		c.restoreOnFresh(id, backup, true)
		for _, lost := range c.Nodes[:3] {
			c.Must(Change{ID: opcode.NodeSetParams, Node: string(lost.Name), Offline: new(true), Force: true})
		}

		if said := c.putGrants(vpn); !strings.Contains(said, "vpn comes back") || !strings.Contains(said, "rotation") {
			t.Error(said)
		}
		certs, err := certificates(n.given("vpn", grants.CertFile))
		c.must(err)
		c.must(certs[0].CheckSignatureFrom(roots[0]))
	})
}

// TestKeptAuthorityBecomesDormant: the state is as a grants file leaves it that drops a CA below the level
// of dormant CAs.
func TestKeptAuthorityBecomesDormant(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 1, Options{}, func(t *testing.T, c *Cluster) {
		change := state.GrantsChange{Text: "[authority.web]\nrenew = 'manual'\n", Was: cluster.DigestOf(nil), Config: grants.Config{
			Authorities: []string{"vpn", "web"},
			Renew:       map[string]grants.RenewMode{"vpn": grants.RenewManual, "web": grants.RenewManual},
		}}
		for _, name := range change.Config.Authorities {
			root, err := services.NewRoot(name, "vc.test", time.Now())
			c.must(err)
			key, err := root.MarshalKey()
			c.must(err)
			change.New = append(change.New, state.NewRoot{Authority: name, Cert: root.Cert.Raw, Key: key})
		}
		c.change(state.KindGrants, change)

		c.Pass(time.Minute)
		s, err := c.State()
		c.must(err)
		if a := s.Grants.FindDormant("vpn"); a == nil || !bytes.Equal(a.Roots[0].Cert, change.New[0].Cert) || s.Grants.Authority("web") == nil {
			t.Errorf("the CAs in use are %v", s.Grants.Config.Authorities)
		}
	})
}

// TestNarrowedCertificateAwaitsItsService: a certificate stays valid and listed until the administrator has
// followed the entry's first remedy. It is revoked then, however often somebody reads the list.
func TestNarrowedCertificateAwaitsItsService(t *testing.T) {
	suite.Require(t, suite.Slow)
	const narrow = "[authority.services]\n[grant.web]\nto = ['all']\ncertificate = 'services'\n"
	const wide = "names = ['{name}', '{addresses}', 'pay.vc.test']\n"

	for name, test := range map[string]struct {
		unit, remedy string
		follow       func(*mesh)
	}{
		"reload":  {"reload = 'mesh.service'\n", "systemctl try-restart mesh.service", (*mesh).restartAll},
		"no unit": {"", "gnt-cluster grants edit", func(m *mesh) { m.putGrants(narrow + "restart = 'mesh.service'\n"); m.restartAll() }},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
				m := newMesh(c, narrow+test.unit+wide, systemtest.Unit{})
				old, err := certificates(c.Node(3).given("web", grants.CertFile))
				c.must(err)
				findEntry := func() int {
					return slices.IndexFunc(c.readRemaining(), func(e remaining.Entry) bool { return e.Reason == remaining.NarrowedCertificate })
				}

				c.putGrants(narrow + test.unit)
				c.Pass(5 * time.Minute)
				c.putGrants(narrow + test.unit)
				c.must(c.Node(1).accepts(old[0]))
				if at := findEntry(); at < 0 || !strings.Contains(fmt.Sprint(c.readRemaining()[at]), test.remedy) {
					t.Fatalf("got %+v, want the remedy %q", c.readRemaining(), test.remedy)
				}

				test.follow(m)
				m.watch(2*time.Minute, func() error {
					c.Pass(time.Second)
					if findEntry() >= 0 {
						return errors.New("a narrowed certificate is listed")
					}
					return wantRefused(c.Node(1).accepts(old[0]))
				})
			})
		})
	}
}

// TestNarrowedCertificateAwaitsStoppedNoded: the node's service goes on with the old certificate.
func TestNarrowedCertificateAwaitsStoppedNoded(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		m, away := newMesh(c, meshRestarted, systemtest.Unit{}), c.Node(4)
		old, err := certificates(away.given("web", grants.CertFile))
		c.must(err)

		away.Stop()
		narrow := strings.Replace(meshRestarted, "[grant.web]\n", "[grant.web]\nnames = ['{name}']\n", 1)
		c.must(c.callMaster(http.MethodPut, "/2/grants", wire.GrantsPut{Text: narrow}, new(wire.GrantsPlan)))
		c.Pass(5 * time.Minute)
		c.must(c.Node(1).accepts(old[0]))

		away.Start()
		m.watch(5*time.Minute, func() error { return wantRefused(c.Node(1).accepts(old[0])) })
	})
}
