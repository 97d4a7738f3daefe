package keyserver

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki/services"
	"rolekey/rpc"
)

// TestG10GrantsOfTheCaller: a node gets its own list and values, which fit the hashes in the
// roster, and no value that it has.
func TestG10GrantsOfTheCaller(t *testing.T) {
	g := newGrantee(t)
	reply, err := g.s.Grants(g.call(), rpc.GrantsRequest{})
	if err != nil {
		t.Fatal(err)
	}
	roster := g.o.lab.S.Roster()
	if reply.List.Digest() != roster.Node(g.n).Grants || reply.Trust.Digest() != roster.Settings().Grants {
		t.Error("the answer does not fit the roster")
	}
	a := reply.Trust.Authorities[0]
	if err := services.CheckCRL(reply.CRLs[0].Lists[0], a.Roots[0], a.Revoked); err != nil {
		t.Error(err)
	}
	if len(reply.Values) != 2 || string(reply.Values[1].Value) != secretToken {
		t.Fatalf("%d values", len(reply.Values))
	}
	for _, v := range reply.Values {
		if d := grants.Commitment(v.Salt, v.Value); reply.List.Item("motd").Value != d && reply.List.Item("token").Value != d {
			t.Error("a value does not fit its hash")
		}
	}
	have := []cluster.Digest{reply.List.Item("token").Value}
	if reply, err = g.s.Grants(g.call(), rpc.GrantsRequest{Have: have}); err != nil || len(reply.Values) != 1 {
		t.Errorf("with the secret: %d values, %v", len(reply.Values), err)
	}
	g.n = statetest.ID(3)
	if reply, err = g.s.Grants(g.call(), rpc.GrantsRequest{}); err != nil || len(reply.Values) != 1 || string(reply.Values[0].Value) != "welcome" {
		t.Errorf("another node gets %d values, %v", len(reply.Values), err)
	}
}

// TestOneCommitForAllCertificates: names and dates follow from the state, and a repeated
// request gives the same certificates without a commit.
func TestOneCommitForAllCertificates(t *testing.T) {
	g := newGrantee(t)
	req, keys := g.request("db", "web")
	ders, issued := g.mustIssue(req)
	if len(g.o.calls) != 1 || len(ders) != 2 || len(issued) != 2 {
		t.Fatalf("commits %q, %d certificates", g.o.calls, len(ders))
	}
	list := g.o.lab.S.GrantsOf(g.n)
	for i, name := range []string{"db", "web"} {
		q := services.RequestFor(list, list.Item(name))
		q.Serial = issued[name]
		if err := services.Check(ders[i], g.o.lab.S.Grants.Authorities[0].Roots[0].Cert, keys[i].Public(), q, g.o.lab.Now); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	cert, err := x509.ParseCertificate(ders[0])
	if err != nil || len(cert.DNSNames) != 2 || cert.DNSNames[1] != "db.example" || len(cert.IPAddresses) != 1 {
		t.Errorf("%v: names %q, addresses %v", err, cert.DNSNames, cert.IPAddresses)
	}
	g.o.lab.Now = g.o.lab.Now.Add(time.Hour)
	again, issued := g.mustIssue(req)
	if len(g.o.calls) != 1 || issued != nil || !bytes.Equal(again[0], ders[0]) || !bytes.Equal(again[1], ders[1]) {
		t.Errorf("repeated: commits %q, issued %v", g.o.calls, issued)
	}
	g.o.lab.Now = g.o.lab.Now.Add(month / 2)
	if again, _ := g.mustIssue(req); len(g.o.calls) != 2 || bytes.Equal(again[0], ders[0]) {
		t.Error("old keys get old certificates")
	}
}

// TestCommandNamesTheCertificates checks that every candidate can log the certificates, so that the master need not.
func TestCommandNamesTheCertificates(t *testing.T) {
	g := newGrantee(t)
	g.o.lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelHistory})
	before := g.o.lab.S
	req, _ := g.request("db", "web")
	ders, issued := g.mustIssue(req)

	change, err := before.ApplyEntry(g.o.lab.Log[len(g.o.lab.Log)-1], 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	body, _ := change.DescribeBody().(state.GrantIssue)
	if len(ders) != 2 || issued != nil || !slices.Equal(body.Grants, []string{"db", "web"}) {
		t.Errorf("the command names %q, and the master logs %v; want both grants only in the command", body.Grants, issued)
	}
}

// TestLostGrantRevokesAllIssues: all certificates that a node got are revoked with the grant.
func TestLostGrantRevokesAllIssues(t *testing.T) {
	g := newGrantee(t)
	serials := map[grants.Serial]bool{}
	for range 20 {
		req, _ := g.request("db")
		ders, _ := g.mustIssue(req)
		cert, err := x509.ParseCertificate(ders[0])
		if err != nil {
			t.Fatal(err)
		}
		serials[grants.Serial(cert.SerialNumber.Bytes())] = true
		if end := g.o.lab.S.Node(g.n).Issued.Live; cert.NotAfter.After(end[len(end)-1].Until) {
			t.Fatal("a certificate lives longer than the state says")
		}
		g.o.lab.Now = g.o.lab.Now.Add(time.Hour)
	}
	g.tag("", "db")
	for _, s := range g.o.lab.S.Grants.Trust().Authorities[0].Revoked.Serials {
		delete(serials, s)
	}
	if len(serials) > 0 {
		t.Errorf("%d certificates were not revoked", len(serials))
	}
}

// TestNoCertificateOutlivesItsRevocation: if the clock of the master's machine is set back, the
// cluster's time goes on. A list of revoked certificates must not drop one that is still valid.
func TestNoCertificateOutlivesItsRevocation(t *testing.T) {
	g := newGrantee(t)
	g.s = New(g.o, func() time.Time { return g.o.lab.Now.Add(-48 * time.Hour) })
	req, _ := g.request("db")
	ders, _, err := g.issue(req)
	if err != nil {
		wantCode(t, "a clock that was set back", err, cluster.CodeUnavailable)
		return
	}
	cert, err := x509.ParseCertificate(ders[0])
	if live := g.o.lab.S.Node(g.n).Issued.Live; err != nil || cert.NotAfter.After(live[len(live)-1].Until) {
		t.Errorf("%v: it ends at %s, its revocation at %s", err, cert.NotAfter, live[len(live)-1].Until)
	}
}

func TestGrantCertsRefuses(t *testing.T) {
	g := newGrantee(t)
	weak, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	p224, err := ecdsa.GenerateKey(elliptic.P224(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	rawCSR := func(k crypto.Signer) []byte {
		der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{"evil.example"}}, k)
		if err != nil {
			t.Fatal(err)
		}
		return der
	}
	for what, c := range map[string]struct {
		change func(*rpc.GrantCertsRequest)
		code   cluster.Code
	}{
		"a grant of another node": {func(r *rpc.GrantCertsRequest) { r.Requests[0].Grant = "other" }, cluster.CodeNotFound},
		"a grant that is a file":  {func(r *rpc.GrantCertsRequest) { r.Requests[0].Grant = "motd" }, cluster.CodeNotFound},
		"a path":                  {func(r *rpc.GrantCertsRequest) { r.Requests[0].Grant = "../db\n" }, cluster.CodeNotFound},
		"a grant twice":           {func(r *rpc.GrantCertsRequest) { r.Requests[1].Grant = "db" }, cluster.CodeBadFormat},
		"nothing":                 {func(r *rpc.GrantCertsRequest) { r.Requests = nil }, cluster.CodeBadFormat},
		"more than there is":      {func(r *rpc.GrantCertsRequest) { r.Requests = make([]rpc.GrantCSR, 5) }, cluster.CodeBadFormat},
		"another list":            {func(r *rpc.GrantCertsRequest) { r.List[0]++ }, cluster.CodeConflict},
		"a short RSA key":         {func(r *rpc.GrantCertsRequest) { r.Requests[0].CSR = rawCSR(weak) }, cluster.CodeBadFormat},
		"a weak curve":            {func(r *rpc.GrantCertsRequest) { r.Requests[0].CSR = rawCSR(p224) }, cluster.CodeBadFormat},
		"a key of others":         {func(r *rpc.GrantCertsRequest) { r.Requests[0].CSR = spoilSignature(r.Requests[0].CSR) }, cluster.CodeBadSignature},
		"no CSR":                  {func(r *rpc.GrantCertsRequest) { r.Requests[0].CSR = nil }, cluster.CodeBadFormat},
	} {
		req, _ := g.request("db", "web")
		c.change(&req)
		_, _, err := g.issue(req)
		wantCode(t, what, err, c.code)
	}
	if len(g.o.calls) > 0 {
		t.Errorf("refused requests led to the commits %q", g.o.calls)
	}
	req, _ := g.request("db")
	req.Requests[0].CSR = rawCSR(key(t))
	ders, _ := g.mustIssue(req)
	if bytes.Contains(ders[0], []byte("evil.example")) {
		t.Error("the certificate has a name from the request")
	}
}

// TestWhoGetsNoGrants: nodes that must wait are told what to do.
func TestWhoGetsNoGrants(t *testing.T) {
	for what, c := range map[string]struct {
		change func(*grantee)
		code   cluster.Code
	}{
		"offline":       {func(g *grantee) { g.patch(&state.FlagPatch{Offline: new(true)}) }, cluster.CodeConflict},
		"not master":    {func(g *grantee) { g.o.ready = cluster.Errorf(cluster.CodeNotMaster, "ask node1") }, cluster.CodeNotMaster},
		"a stranger":    {func(g *grantee) { g.n = statetest.ID(9) }, cluster.CodeNotInRoster},
		"held grants":   {func(g *grantee) { g.o.lab.S = withHeld(g.o.lab.S, g.n) }, cluster.CodeConflict},
		"held by trust": {func(g *grantee) { g.o.lab.S.Grants.Held[0] = 1 }, cluster.CodeUnavailable},
	} {
		g := newGrantee(t)
		req, _ := g.request("db")
		c.change(g)
		_, err := g.s.Grants(g.call(), rpc.GrantsRequest{})
		wantCode(t, what, err, c.code)
		_, _, err = g.issue(req)
		wantCode(t, what, err, c.code)
		if c.code == cluster.CodeConflict && cluster.HintOf(err) == "" {
			t.Errorf("%s: no hint", what)
		}
	}
}

func (g *grantee) patch(p *state.FlagPatch) {
	g.o.lab.Do(state.KindNodeChange, state.NodeChange{Node: g.n, Flags: p})
}

// withHeld returns the state as it is after a recovery that did not know the node's grants.
func withHeld(s *state.State, id cluster.NodeID) *state.State {
	n := *s.Nodes[id]
	n.HeldGrants = cluster.Digest{1}
	s.Nodes[id] = &n
	return s
}

// TestLossDuringIssue: a node that loses a grant while its request is committed gets nothing.
func TestLossDuringIssue(t *testing.T) {
	g := newGrantee(t)
	req, _ := g.request("db")
	g.s = New(&losing{g.o, func() { g.tag("", "db") }}, func() time.Time { return g.o.lab.Now })
	_, _, err := g.issue(req)
	wantCode(t, "a grant lost meanwhile", err, cluster.CodeConflict)
}

// losing is an office in which something happens after each change.
type losing struct {
	*office
	then func()
}

func (l *losing) Change(ctx context.Context, kind string, body any, actor, request string) (state.Result, error) {
	res, err := l.office.Change(ctx, kind, body, actor, request)
	l.then()
	return res, err
}

// TestHostileNodeCannotGrowTheList: a node that always asks gets few certificates, the list of
// revoked certificates stays short, and a change by the administrator is not delayed.
func TestHostileNodeCannotGrowTheList(t *testing.T) {
	g := newGrantee(t)
	issued := 0
	for range 2 * 30 * 24 { // two months, every hour
		req, _ := g.request("web")
		switch _, _, err := g.issue(req); {
		case err == nil:
			issued++
		case cluster.CodeOf(err) != cluster.CodeBusy || cluster.HintOf(err) == "":
			t.Fatal(err)
		}
		g.o.lab.Now = g.o.lab.Now.Add(time.Hour)
	}
	if limit := spareIssues + 4 + 2*issuesInLife; issued > limit || issued < issuesInLife {
		t.Errorf("%d issues in two months, want at most %d", issued, limit)
	}
	g.value(state.ValueSecret, "token", "another token")
	req, _ := g.request("db")
	g.mustIssue(req)
	g.tag("", "db")
	if n := len(g.o.lab.S.Grants.Authorities[0].Revoked); n > 2*2*(spareIssues+issuesInLife) {
		t.Errorf("%d certificates are revoked", n)
	}
}

// TestErrorsHaveNoValues: no error names the content of a secret.
func TestErrorsHaveNoValues(t *testing.T) {
	g := newGrantee(t)
	g.o.fail = errors.New("the disk is full")
	req, _ := g.request("db")
	if _, _, err := g.issue(req); err == nil || strings.Contains(err.Error(), secretToken) {
		t.Errorf("%v", err)
	}
}

// FuzzGrantCerts: whatever a node asks for, it gets only certificates for its own grants, with
// the names that the state says.
func FuzzGrantCerts(f *testing.F) {
	g := newGrantee(f)
	good, _ := g.request("db")
	f.Add("db", good.Requests[0].CSR, "web", good.Requests[0].CSR, true)
	f.Add("other", good.Requests[0].CSR, "", []byte{}, true)
	f.Add("../db", []byte("x"), "db", good.Requests[0].CSR, false)
	f.Fuzz(func(t *testing.T, first string, csr1 []byte, second string, csr2 []byte, known bool) {
		g.t, g.o.lab.TB = t, t
		req := rpc.GrantCertsRequest{Requests: []rpc.GrantCSR{{Grant: first, CSR: csr1}, {Grant: second, CSR: csr2}}}
		if known {
			req.List = good.List
		}
		ders, _, err := g.issue(req)
		if err != nil {
			return
		}
		for i, der := range ders {
			cert, err := x509.ParseCertificate(der)
			if err != nil {
				t.Fatal(err)
			}
			item := g.o.lab.S.GrantsOf(g.n).Item(req.Requests[i].Grant)
			q := services.RequestFor(g.o.lab.S.GrantsOf(g.n), item)
			if err := services.Check(der, g.o.lab.S.Grants.Authorities[0].Roots[0].Cert, cert.PublicKey, q, g.o.lab.Now); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestRepeatedRequestGetsNoFutureDate(t *testing.T) {
	g := newGrantee(t)
	req, _ := g.request("db")
	right := g.o.lab.Now
	g.o.lab.Now = right.Add(2 * time.Hour)
	g.mustIssue(req)
	g.o.lab.Now, g.o.isClockAgreed = right, true
	ders, _ := g.mustIssue(req)
	if cert, err := x509.ParseCertificate(ders[0]); err != nil || cert.NotBefore.After(right) {
		t.Errorf("the certificate is not valid: %v", err)
	}
}
