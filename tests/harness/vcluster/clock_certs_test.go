package vcluster

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// runIn2020 is Run with three nodes whose clocks can be set back: no map is dated before 2000.
func runIn2020(t *testing.T, o Options, scenario func(*testing.T, *Cluster)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(20 * year)
		scenario(t, New(t, 3, o))
	})
}

// restartWithDate stops the nodes, moves their clocks, and starts them again.
func restartWithDate(by time.Duration, nodes ...*Node) {
	for _, n := range nodes {
		n.Stop()
	}
	for _, n := range nodes {
		n.StepClock(by)
		n.Start()
	}
}

func (c *Cluster) awaitCertState() (st *state.State) {
	c.t.Helper()
	c.Await(Limit, func() (err error) {
		st, err = c.State()
		return err
	})
	return st
}

// checkCertDates returns nil if all certificates are installed, have begun by their node's clock,
// and are not due.
func (c *Cluster) checkCertDates() error {
	st, err := c.State()
	if err != nil {
		return err
	}
	for _, n := range st.Nodes {
		now := c.ByID(n.UUID).now()
		for _, der := range [][]byte{n.Certs.Server, n.Certs.Identity, n.Certs.Candidate} {
			cert, err := pki.ParseCertDER(der)
			if err == nil && (now.Before(cert.NotBefore) || now.After(pki.RenewAt(cert.NotBefore, cert.NotAfter, pki.DigestOf(cert)))) {
				return fmt.Errorf("%s has a certificate from %s to %s", n.Name, cert.NotBefore, cert.NotAfter)
			}
		}
	}
	return c.renewedAll()
}

// checkRAPIDates returns nil if a client with the node's clock accepts each candidate's certificate.
func (c *Cluster) checkRAPIDates() error {
	st := c.awaitCertState()
	ca, err := pki.ParseCertDER(st.CA.Cert)
	c.must(err)
	roots := x509.NewCertPool()
	roots.AddCert(ca)
	for _, candidate := range st.Candidates() {
		n := c.ByID(candidate.UUID)
		conn, err := n.Host.Dial(c.t.Context(), netip.AddrPortFrom(n.Addr, cluster.DefaultPorts.RAPI))
		if err != nil {
			return err
		}
		client := tls.Client(conn, &tls.Config{RootCAs: roots, ServerName: string(n.Name), Time: n.now})
		if err := errors.Join(client.HandshakeContext(c.t.Context()), conn.Close()); err != nil {
			return fmt.Errorf("%s: %w", n.Short(), err)
		}
	}
	return nil
}

// wantNoRenewal fails if anything is renewed during change and the master's next check of all dates.
func (c *Cluster) wantNoRenewal(change func()) {
	c.t.Helper()
	before := c.pins()
	change()
	c.Pass(70 * time.Second)
	c.awaitCertState()
	if slices.ContainsFunc(c.pins(), func(d cluster.Digest) bool { return !slices.Contains(before, d) }) {
		c.t.Error("a certificate was renewed")
	}
}

// TestCertificatesOfAWrongDate: all machines run with a wrong date until they have renewed their
// certificates, and are then corrected.
func TestCertificatesOfAWrongDate(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, row := range []struct {
		voters  int
		by      time.Duration
		restart bool
	}{{3, 16 * year / 5, true}, {1, 16 * year / 5, true}, {3, 16 * year / 5, false}, {1, -10 * year, true}, {3, -10 * year, false}} {
		t.Run(fmt.Sprintf("voters=%d,years=%d,restart=%t", row.voters, row.by/year, row.restart), func(t *testing.T) {
			suite.KeepInCI(t, row.voters == 1)
			runIn2020(t, Options{Pool: row.voters}, func(t *testing.T, c *Cluster) {
				ca := c.awaitCertState().CA.Cert
				for _, by := range []time.Duration{row.by, -row.by} {
					if row.restart {
						restartWithDate(by, c.Nodes...)
					} else {
						for _, n := range c.Nodes {
							n.StepClock(by)
						}
					}
					c.Await(3*time.Minute, c.checkCertDates)
					if row.by > 0 {
						c.Await(Limit, c.checkRAPIDates)
					}
				}
				c.Settle()
				if !bytes.Equal(ca, c.awaitCertState().CA.Cert) {
					t.Error("the CA was replaced")
				}
			})
		})
	}
}

func TestClusterCreatedAhead(t *testing.T) {
	suite.Require(t, suite.Slow)
	synctest.Test(t, func(t *testing.T) {
		c := Machines(t, 2, Options{Pool: 2})
		restartWithDate(8*time.Hour, c.Node(1))
		c.Init(c.Node(1))
		ca := c.awaitCertState().CA.Cert
		restartWithDate(-8*time.Hour, c.Node(1))
		c.Join(c.Node(2))
		c.Await(Limit, c.checkCertDates)
		c.wantNoRenewal(c.Settle)
		if !bytes.Equal(ca, c.awaitCertState().CA.Cert) {
			t.Error("the CA was replaced")
		}
	})
}

func TestOneOldDateRenewsNothing(t *testing.T) {
	suite.Require(t, suite.Slow)
	runIn2020(t, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
		master, slow := c.Node(1), c.Node(2)
		c.wantNoRenewal(func() { restartWithDate(-10*year, slow) })
		c.Hire("alice")
		c.Await(Limit, c.checkPublished)
		restartWithDate(10*year, slow)
		c.wantNoRenewal(func() { restartWithDate(-10*year, master) })
		c.wantNoRenewal(func() { c.Partition(master) }) // silence is no agreement
		c.Heal()
		restartWithDate(10*year, master)
		c.Settle()
	})
}

// TestRenewalMissedUnderAWrongDate: the node gets new keys when it returns, and only once.
func TestRenewalMissedUnderAWrongDate(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, by := range []time.Duration{day, -day} {
		t.Run(by.String(), func(t *testing.T) {
			runIn2020(t, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
				before, away := c.pins(), c.Node(3)
				away.Stop()
				restartWithDate(by, c.Up()...)
				c.Must(Change{ID: opcode.ClusterRenewCrypto, NewCerts: true})
				restartWithDate(-by, c.Up()...)
				away.Start()
				c.Await(3*time.Minute, c.checkCertDates)
				c.must(c.none(before, c.pins))
			})
		})
	}
}

func TestExpiredCertificateIsNotInstalled(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 1, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
		st, n := c.awaitCertState(), c.Node(1)
		ca, err := pki.ParseCA(st.CA.Cert, st.CA.Key)
		c.must(err)
		used, err := pki.ParseCertDER(st.Node(n.ID).Certs.Candidate)
		c.must(err)
		der, err := ca.Issue(pki.Request{Kind: pki.KindCandidate, Node: n.ID, Name: n.Name, PublicKey: used.PublicKey}, n.now().Add(-5*year))
		c.must(err)
		order := rpc.LocalKeysRequest{Cluster: st.Cluster.UUID, Node: n.ID, Incarnation: 1, Name: n.Name, Certificate: der}
		c.Refused("an expired certificate", rpc.NewLocalClient(n.DialMasterd).Do(t.Context(), "POST", rpc.LocalKeysCreate, order, nil), cluster.CodeNoCertificate)
	})
}

func TestRecoverAndRestoreWithAnOldDate(t *testing.T) {
	suite.Require(t, suite.Slow)
	id, err := NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	runIn2020(t, Options{Recovery: id.Recipient().String()}, func(t *testing.T, c *Cluster) {
		backup, err := c.Master().ClearBackup(id)
		c.must(err)
		uuid := c.awaitCertState().Cluster.UUID
		left, _ := c.lose()
		restartWithDate(-10*year, left)
		c.goOn(left, id)
		c.Await(Limit, left.ready)
		left.PowerOff()

		fresh := c.Machine()
		restartWithDate(-10*year, fresh)
		fresh.ID = cluster.NewUUID()
		c.Await(Limit, func() error {
			_, err := fresh.Restore(rpc.RestoreRequest{Cluster: uuid, Node: fresh.ID, Incarnation: 1, Name: fresh.Name, SSHSetup: true, Backup: backup}, id)
			return err
		})
		c.Await(Limit, fresh.ready)
		restartWithDate(10*year, fresh)
		c.Await(Limit, fresh.ready)
		c.Join(c.Machine())
	})
}
