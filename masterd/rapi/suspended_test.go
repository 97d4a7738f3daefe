package rapi_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/http/httptest"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/rapiusers"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// TestG4SuspendedAccessIsRefusedUntilConfirmed: a person and a user have the same name.
func TestG4SuspendedAccessIsRefusedUntilConfirmed(t *testing.T) {
	rapi.FastHashes(t)
	b := newBench(t, 3)
	b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	hash, err := rapiusers.HashPassword([]byte("a password"))
	if err != nil {
		t.Fatal(err)
	}
	cert := &x509.Certificate{Raw: []byte("bob"), NotAfter: b.Now().Add(time.Hour)}
	b.Do(state.KindRAPIUser, state.RAPIUserChange{Name: "bob", Permission: cluster.PermissionAdmin, Hash: hash})
	b.Do(state.KindRAPIAdmin, state.RAPIAdminChange{Name: "bob", Permission: cluster.PermissionAdmin, Digest: cluster.DigestOf(cert.Raw), NotAfter: cert.NotAfter})
	byPassword, byCert := httptest.NewRequest("GET", "/", nil), httptest.NewRequest("GET", "/", nil)
	byPassword.SetBasicAuth("bob", "a password")
	byCert.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert}}
	logins := rapi.NewLogins(b.State, b.Now)
	wantLogins := func(password, certificate bool) {
		t.Helper()
		_, perr := logins.Identify(byPassword)
		if _, cerr := logins.Identify(byCert); (perr == nil) != password || (cerr == nil) != certificate {
			t.Errorf("password: %v; certificate: %v", perr, cerr)
		}
	}
	wantLogins(true, true)

	s, _ := b.State()
	at := s.Head().Version
	s.Recovered = &state.Recovered{Epoch: 1, Returned: []state.Returned{
		{Kind: state.ReturnedPassword, Name: "bob", Value: cluster.DigestOf(hash.Reveal()).String(), Map: at},
		{Kind: state.ReturnedCertificate, Name: "bob", Value: cluster.DigestOf(cert.Raw).String(), Map: at},
	}}
	wantLogins(false, false)
	var list wire.Suspended
	if b.want("GET", "/2/suspended", "", &list); len(list.Entries) != 2 {
		t.Errorf("%+v", list)
	}
	b.refuse("POST", "/2/suspended/confirm", `{"name":"bob"}`, cluster.CodeConflict.HTTPStatus())
	b.refuse("POST", "/2/suspended/confirm", `{"name":"eve"}`, 404)
	b.want("POST", "/2/suspended/confirm?dry-run=1", `{"name":"person:bob"}`, &list.Entries)
	b.want("POST", "/2/suspended/confirm", `{"name":"rapi-user:bob"}`, &list.Entries)
	wantLogins(true, false)
}
