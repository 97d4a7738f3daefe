package keyserver

import (
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki"
	"rolekey/rpc"
)

// due advances the time until the certificates of both kinds are due.
func (n *newcomer) due() { n.o.lab.Now = n.o.lab.Now.Add(pki.LifetimeNode / 4 * 3) }

// TestRenewalIsRefusedBeforeItIsDue: each renewal makes a new map version, so a member
// cannot get one whenever it asks.
func TestRenewalIsRefusedBeforeItIsDue(t *testing.T) {
	for _, kind := range []string{state.CertServer, state.CertIdentity} {
		n := newcomerOf(t, newOffice(t), 2, pki.RecordSpec{})
		n.mustAdmit()
		if _, err := n.contact(rpc.CertificateRequest{}); err != nil {
			t.Fatal(err)
		}
		head := n.o.lab.S.Head().Version
		for range 20 {
			n.o.lab.Now = n.o.lab.Now.Add(7 * time.Hour)
			_, err := n.contact(rpc.CertificateRequest{Kind: kind, CSR: csr(t, key(t))})
			if cluster.CodeOf(err) != cluster.CodeBusy || cluster.HintOf(err) == "" {
				t.Fatalf("%s: a renewal that is not due: %v", kind, err)
			}
		}
		if n.o.lab.S.Head().Version != head {
			t.Errorf("%s: the map went from %s to %s", kind, head, n.o.lab.S.Head().Version)
		}
	}
}

// TestRenewalAtMostHourly: a member gets at most one renewal an hour, even if it claims
// that it still uses its old key.
func TestRenewalAtMostHourly(t *testing.T) {
	for _, kind := range []string{state.CertServer, state.CertIdentity} {
		n := newcomerOf(t, newOffice(t), 2, pki.RecordSpec{})
		n.mustAdmit()
		n.due()
		renewed := 0
		for range 4 * 60 {
			_, err := n.contact(rpc.CertificateRequest{Kind: kind, CSR: csr(t, key(t))})
			switch {
			case err == nil:
				renewed++
			case cluster.CodeOf(err) != cluster.CodeBusy:
				t.Fatal(err)
			}
			n.o.lab.Now = n.o.lab.Now.Add(time.Minute)
		}
		if renewed != 4 {
			t.Errorf("%s: %d renewals in four hours", kind, renewed)
		}
	}
}

// TestRenewalAfterAChange: a node with a new address needs certificates that contain it.
func TestRenewalAfterAChange(t *testing.T) {
	for name, move := range map[string]state.NodeAddress{
		"address": {Addresses: append(statetest.Node(2).Addresses, statetest.Addr(77))},
		"name":    {Name: new(cluster.Name("moved.lab.test"))},
	} {
		n := newcomerOf(t, newOffice(t), 2, pki.RecordSpec{})
		n.mustAdmit()
		move.Node = n.rec.Node
		n.o.lab.Do(state.KindNodeAddress, move)
		for _, kind := range []string{state.CertServer, state.CertIdentity} {
			if _, err := n.contact(rpc.CertificateRequest{Kind: kind, CSR: csr(t, key(t))}); err != nil {
				t.Errorf("%s changed, %s: %v", name, kind, err)
			}
			if _, err := n.contact(rpc.CertificateRequest{Kind: kind, CSR: csr(t, key(t))}); cluster.CodeOf(err) != cluster.CodeBusy {
				t.Errorf("%s changed, %s: once more at once: %v", name, kind, err)
			}
		}
	}
}

// TestRenewalOfACertificateFromTheFuture: either the certificate's date or the master's clock is wrong.
// The certificate is renewed only if the nodes confirm that clock.
func TestRenewalOfACertificateFromTheFuture(t *testing.T) {
	o := newOffice(t)
	good := o.lab.Now
	o.lab.Now = good.Add(month)
	n := newcomerOf(t, o, 2, pki.RecordSpec{})
	n.mustAdmit()
	if _, err := n.contact(rpc.CertificateRequest{}); err != nil {
		t.Fatal(err)
	}

	o.lab.Now = good
	_, err := n.contact(rpc.CertificateRequest{Kind: state.CertServer, CSR: csr(t, key(t))})
	wantCode(t, "with an unconfirmed clock", err, cluster.CodeBusy)

	o.isClockAgreed = true
	if _, err := n.contact(rpc.CertificateRequest{Kind: state.CertServer, CSR: csr(t, key(t))}); err != nil {
		t.Errorf("the certificate is not valid for a month, and no other is issued: %v", err)
	}
}

// TestGrantCertificatesFromTheFuture: a master whose clock is behind could issue certificates that have
// expired for everybody else, so the nodes must confirm its clock first.
func TestGrantCertificatesFromTheFuture(t *testing.T) {
	g := newGrantee(t)
	g.o.lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.MinFeatureLevel})
	good := g.o.lab.Now
	g.o.lab.Now = good.Add(month)
	req, _ := g.request("db", "web")
	g.mustIssue(req)

	g.o.lab.Now = good
	req, _ = g.request("db", "web")
	_, _, err := g.issue(req)
	wantCode(t, "with an unconfirmed clock", err, cluster.CodeUnavailable)

	g.o.isClockAgreed = true
	g.mustIssue(req)
}

// TestFirstContactAfterARenewal: the master has renewed the node's key before the node could
// reach it for the first time.
func TestFirstContactAfterARenewal(t *testing.T) {
	n := newcomerOf(t, newOffice(t), 2, pki.RecordSpec{})
	n.mustAdmit()
	n.o.lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelRenew})
	old, next := pinOf(t, n.identity), pinOf(t, key(t))
	for _, pins := range [][]cluster.Digest{{old, next}, {next}} {
		n.o.lab.Do(state.KindNodeCerts, state.NodeCerts{Node: n.rec.Node, Kind: state.CertIdentity, Pins: pins})
	}
	if _, err := n.s.Certificate(t.Context(), Call{Node: n.rec.Node, Pin: next}, rpc.CertificateRequest{}); err != nil || !n.node().Joined || n.record().State != pki.RecordSpent {
		t.Errorf("joined %v, record %s, %v", n.node().Joined, n.record().State, err)
	}
}
