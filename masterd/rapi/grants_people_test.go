package rapi_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/pki"
)

const (
	peopleGrants = `[authority.kube]
[grant.kubectl]
to = ["admin:alice", "admin:carl"]
certificate = "kube"
organizations = ["operators"]
lifetime = "30m"
[grant.nodes]
to = ["all"]
certificate = "kube"
`
	fetchPath = "/2/grants/certificates/kubectl"
)

// peopleAPI has alice and carl, whom the grant names, and bob, who has the permission admin.
type peopleAPI struct {
	*remote
	logins map[string]*x509.Certificate
}

func newPeopleAPI(t *testing.T) *peopleAPI {
	p := &peopleAPI{newRemote(t, 2), map[string]*x509.Certificate{}}
	p.put(wire.GrantsPut{Text: peopleGrants})
	for name, permission := range map[string]cluster.Permission{"alice": cluster.PermissionRead, "bob": cluster.PermissionAdmin, "carl": cluster.PermissionRead} {
		cert := selfSigned(t, p.clock)
		p.Do(state.KindRAPIAdmin, state.RAPIAdminChange{Name: name, Permission: permission, Digest: cluster.DigestOf(cert.Raw), NotAfter: cert.NotAfter})
		p.logins[name] = cert
	}
	return p
}

func (p *peopleAPI) callAs(name, verb, path, body string) *httptest.ResponseRecorder {
	return p.call(verb, path, body, "", "", func(r *http.Request) {
		r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{p.logins[name]}}
	})
}

func (p *peopleAPI) wantAs(name, verb, path, body string, into any) {
	p.t.Helper()
	if w := p.callAs(name, verb, path, body); w.Code != http.StatusOK || json.Unmarshal(w.Body.Bytes(), into) != nil {
		p.t.Fatalf("%s %s as %s: %d %s", verb, path, name, w.Code, w.Body)
	}
}

func makePersonCSR(t *testing.T) []byte {
	key, err := pki.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	csr, err := pki.NewCSR(key)
	if err != nil {
		t.Fatal(err)
	}
	return csr
}

func makeFetchBody(t *testing.T) string {
	return body(t, wire.PersonCertificateRequest{CSR: makePersonCSR(t)})
}

func (p *peopleAPI) fetchAsAlice(t *testing.T) (got wire.PersonCertificate, cert *x509.Certificate) {
	t.Helper()
	p.wantAs("alice", "POST", fetchPath, makeFetchBody(t), &got)
	cert, err := x509.ParseCertificate(got.Certificate)
	if err != nil {
		t.Fatal(err)
	}
	return got, cert
}

func TestPersonFetchesCertificate(t *testing.T) {
	p := newPeopleAPI(t)
	began := p.Now()
	got, cert := p.fetchAsAlice(t)
	root, err := x509.ParseCertificate(got.Roots[0])
	if err != nil || cert.CheckSignatureFrom(root) != nil {
		t.Errorf("the root did not sign it: %v", err)
	}
	if cert.Subject.String() != "CN=alice,O=operators" || !slices.Equal(cert.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}) ||
		len(cert.DNSNames) > 0 || !cert.NotAfter.Equal(began.Add(30*time.Minute)) {
		t.Errorf("%s for %v and %q until %s", cert.Subject, cert.ExtKeyUsage, cert.DNSNames, cert.NotAfter)
	}
	if c := p.state().ListPersonCertificates(); len(c) != 1 || c[0].Serial.Int().Cmp(cert.SerialNumber) != 0 || !c[0].Until.Equal(cert.NotAfter) {
		t.Errorf("recorded: %+v", c)
	}
	until := p.Now().Add(5 * time.Minute)
	p.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", Until: until}})
	if _, cert := p.fetchAsAlice(t); !cert.NotAfter.Equal(until) {
		t.Errorf("it ends at %s, her access at %s", cert.NotAfter, until)
	}
	login := *p.state().RAPI.AdminNamed("alice")
	login.NotAfter = until.Add(-time.Minute)
	p.Do(state.KindRAPIAdmin, state.RAPIAdminChange{Name: "alice", Permission: login.Permission, Digest: login.Digest, NotAfter: login.NotAfter})
	if _, cert := p.fetchAsAlice(t); !cert.NotAfter.Equal(login.NotAfter) {
		t.Errorf("it ends at %s, her administrator's certificate at %s", cert.NotAfter, login.NotAfter)
	}
}

func TestOnlyThePersonFetches(t *testing.T) {
	rapi.FastHashes(t)
	p, request := newPeopleAPI(t), makeFetchBody(t)
	p.user("alice", "her password", cluster.PermissionAdmin)
	wantStatus := func(what string, status int, w *httptest.ResponseRecorder) {
		t.Helper()
		if w.Code != status || len(p.state().ListPersonCertificates()) > 0 {
			t.Errorf("%s: %d, want %d: %s", what, w.Code, status, w.Body)
		}
	}
	for verb, text := range map[string]string{"GET": "", "POST": request} {
		p.refuse(verb, fetchPath, text, http.StatusForbidden) // root on the master
		wantStatus("nobody", 401, p.call(verb, fetchPath, text, "", ""))
		wantStatus("a user of her name", 403, p.call(verb, fetchPath, text, "alice", "her password"))
		wantStatus("another administrator", 403, p.callAs("bob", verb, fetchPath, text))
		wantStatus("a grant for nodes", 403, p.callAs("alice", verb, "/2/grants/certificates/nodes", text))
		wantStatus("no such grant", 403, p.callAs("alice", verb, "/2/grants/certificates/none", text))
	}
	wantStatus("a subject", 400, p.callAs("alice", "POST", fetchPath, strings.Replace(request, "{", `{"common_name":"bob",`, 1)))
	wantStatus("no request", 422, p.callAs("alice", "POST", fetchPath, `{"csr":"AAAA"}`))
	wantStatus("a dry run", 400, p.callAs("alice", "POST", fetchPath+"?dry-run=1", request))
	wantStatus("a bad serial", 400, p.callAs("alice", "GET", fetchPath+"?serial=x", ""))
	p.Fail(nil, cluster.Errorf(cluster.CodeNotMaster, "not the master"))
	wantStatus("another candidate", 403, p.callAs("alice", "POST", fetchPath, request))
	p.Fail(nil, nil)
	p.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", Until: p.Now()}})
	wantStatus("her access has ended since the login", 403, p.callAs("alice", "POST", fetchPath, request))
	p.Do(state.KindAdmin, state.AdminChange{Name: "alice"})
	wantStatus("removed", 401, p.callAs("alice", "POST", fetchPath, request))
}

func TestPersonCertificateIsChecked(t *testing.T) {
	p := newPeopleAPI(t)
	got, _ := p.fetchAsAlice(t)
	for _, step := range []struct {
		person, from, to string
		want             wire.Freshness
	}{
		{"alice", "", "", wire.CertificateCurrent},
		{"carl", "", "", wire.CertificateVoid},
		{"alice", "30m", "10m", wire.CertificateDue},
		{"alice", "operators", "viewers", wire.CertificateVoid},
		{"alice", "", "", wire.CertificateVoid},
	} {
		p.put(wire.GrantsPut{Text: strings.Replace(peopleGrants, step.from, step.to, 1)})
		var check wire.PersonCertificateCheck
		if p.wantAs(step.person, "GET", fetchPath+"?serial="+got.Serial, "", &check); check.Status != step.want || len(check.Roots) != 1 {
			t.Errorf("%+v: %s", step, check.Status)
		}
	}
}

func TestOnlyAdminsSeeWhatPeopleHold(t *testing.T) {
	p := newPeopleAPI(t)
	got, _ := p.fetchAsAlice(t)
	var forReader, forAdmin wire.GrantsStatus
	p.wantAs("alice", "GET", "/2/grants/status", "", &forReader)
	p.wantAs("bob", "GET", "/2/grants/status", "", &forAdmin)
	if len(forReader.People) != 0 || len(forAdmin.People) != 2 || forAdmin.People[0].Certificates[0].Serial != got.Serial {
		t.Errorf("a reader sees %+v, an administrator %+v", forReader.People, forAdmin.People)
	}
	var list []wire.Person
	if p.want("GET", "/2/administrators", "", &list); len(list[0].Grants) != 1 || len(list[1].Grants) != 0 {
		t.Errorf("%+v", list)
	}
}

// TestChangesWithoutJobTellOfRevocations: each answer says when the last certificate ends, and has a
// job that waits for the nodes.
func TestChangesWithoutJobTellOfRevocations(t *testing.T) {
	for name, change := range map[string]func(*peopleAPI) *wire.PeopleRevoked{
		"replaced": func(p *peopleAPI) *wire.PeopleRevoked {
			var got wire.AdministratorCert
			realCA(t, p.bench)
			p.want("PUT", "/2/administrators/alice", body(t, wire.AdministratorSet{Permission: cluster.PermissionRead, CSR: makePersonCSR(t), Days: 1}), &got)
			return got.Revoked
		},
		"removed": func(p *peopleAPI) *wire.PeopleRevoked {
			var got wire.CanceledJobs
			p.runRemovals()
			p.want("DELETE", "/2/administrators/alice", "", &got)
			return got.Revoked
		},
		"not named": func(p *peopleAPI) *wire.PeopleRevoked {
			plan := p.put(wire.GrantsPut{Text: strings.Replace(peopleGrants, `"admin:alice", `, "", 1)})
			return &wire.PeopleRevoked{Warnings: plan.Warnings, Job: plan.Job}
		},
	} {
		p := newPeopleAPI(t)
		got, _ := p.fetchAsAlice(t)
		told := change(p)
		if told == nil || p.state().Jobs[told.Job] == nil || !strings.Contains(strings.Join(told.Warnings, " "), got.NotAfter.Format(time.RFC3339)) {
			t.Errorf("%s: %+v", name, told)
		}
		if serials := p.state().Grants.Trust().Authorities[0].Revoked.Serials; !slices.ContainsFunc(serials, func(s grants.Serial) bool { return s.String() == got.Serial }) {
			t.Errorf("%s: revoked are %v", name, serials)
		}
	}
}
