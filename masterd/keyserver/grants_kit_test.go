package keyserver

import (
	"bytes"
	"context"
	"crypto"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki/services"
	"rolekey/rpc"
)

// grantee is a node with the tag db, which gets certificates.
type grantee struct {
	t testing.TB
	o *office
	s *Server
	n cluster.NodeID
}

const month = 30 * 24 * time.Hour

// newGrantee returns node 2 of a cluster with three nodes and these grants: db and web
// (certificates) and token (a secret) for nodes with the tag db, motd (a file) for all, and
// other (a certificate) for node 3.
func newGrantee(t testing.TB) *grantee {
	t.Helper()
	o := newOffice(t)
	for i := 2; i <= 3; i++ {
		o.lab.Add(i)
	}
	o.lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelGrants})
	certificate := func(names ...string) *grants.Certificate {
		return &grants.Certificate{Authority: "services", Use: []string{grants.UseServer}, Names: names, Seconds: int64(month / time.Second)}
	}
	root, err := services.NewRoot("services", "lab.test", o.lab.Now)
	if err != nil {
		t.Fatal(err)
	}
	key, err := root.MarshalKey()
	if err != nil {
		t.Fatal(err)
	}
	o.lab.Do(state.KindGrants, state.GrantsChange{
		Text: "1", Was: cluster.DigestOf(nil), New: []state.NewRoot{{Authority: "services", Cert: root.Cert.Raw, Key: key}},
		Config: grants.Config{Authorities: []string{"services"}, Grants: []grants.Grant{
			{Name: "db", To: []string{"tag:db"}, Certificate: certificate(grants.TemplateName, grants.TemplateAddresses, "db.example")},
			{Name: "motd", To: []string{grants.ToAll}, File: "motd"},
			{Name: "other", To: []string{"node:" + string(statetest.Name(3))}, Certificate: certificate(grants.TemplateName)},
			{Name: "token", To: []string{"tag:db"}, Secret: "token"},
			{Name: "web", To: []string{"tag:db"}, Certificate: certificate(grants.TemplateName)},
		}},
	})
	g := &grantee{t, o, New(o, func() time.Time { return o.lab.Now }), statetest.ID(2)}
	g.value(state.ValueSecret, "token", secretToken)
	g.value(state.ValueFile, "motd", "welcome")
	g.tag("db")
	o.calls = nil
	return g
}

const secretToken = "a very secret token"

func (g *grantee) value(kind, name, value string) {
	content := append(bytes.Repeat([]byte(name[:1]), grants.SaltSize), value...)
	g.o.lab.Do(state.KindGrantValue, state.GrantValueChange{Kind: kind, Name: name, Content: cluster.NewSecret(content)})
}

func (g *grantee) tag(add string, del ...string) {
	change := state.NodeChange{Node: g.n, DelTags: del}
	if add != "" {
		change.AddTags = []string{add}
	}
	g.o.lab.Do(state.KindNodeChange, change)
}

func (g *grantee) call() Call { return Call{Request: "r1", Node: g.n} }

// request makes a request with new keys for these grants.
func (g *grantee) request(names ...string) (rpc.GrantCertsRequest, []crypto.Signer) {
	g.t.Helper()
	req := rpc.GrantCertsRequest{List: g.o.lab.S.GrantsOf(g.n).Digest()}
	var keys []crypto.Signer
	for _, name := range names {
		k := key(g.t)
		keys = append(keys, k)
		req.Requests = append(req.Requests, rpc.GrantCSR{Grant: name, CSR: csr(g.t, k)})
	}
	return req, keys
}

func (g *grantee) issue(req rpc.GrantCertsRequest) ([][]byte, Issued, error) {
	reply, issued, err := g.s.GrantCerts(context.Background(), g.call(), req)
	return reply.Certificates, issued, err
}

func (g *grantee) mustIssue(req rpc.GrantCertsRequest) ([][]byte, Issued) {
	g.t.Helper()
	ders, issued, err := g.issue(req)
	if err != nil {
		g.t.Fatal(err)
	}
	return ders, issued
}

func wantCode(t testing.TB, what string, err error, code cluster.Code) {
	t.Helper()
	if cluster.CodeOf(err) != code {
		t.Errorf("%s: %v, want the code %s", what, err, code)
	}
}
