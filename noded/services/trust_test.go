package services

import (
	"crypto/x509"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"software.sslmate.com/src/go-pkcs12"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

func trustGrant(name string) grants.Grant {
	return grants.Grant{Name: name, Trust: "ca", Reload: name + ".service"}
}

func (d *disk) listFiles(grant string) string {
	files, _ := d.Files(grant)
	return strings.Join(slices.Sorted(maps.Keys(files)), " ")
}

const trustFiles = "ca.pem crl.der crl.pem trust.p12"

func (w *world) revokeSerial(s grants.Serial) {
	w.revoked["ca"].Number++
	w.revoked["ca"].Serials = append(w.revoked["ca"].Serials, s)
}

// TestTrustFollowsAuthority: each revocation and each change of the roots is one write and one
// reload.
func TestTrustFollowsAuthority(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		for step, change := range []func(){
			func() { w.grants = []grants.Grant{trustGrant("roots")} },
			func() { w.revokeSerial(grants.Serial{0x40, 1}) },
			func() { w.addRoot("ca") },
			func() { w.revokeSerial(grants.Serial{0x40, 2}) },
			func() { slices.Reverse(w.roots["ca"]) },
			func() { w.roots["ca"] = w.roots["ca"][:1] },
		} {
			w.change(change)
			r := n.settled(t)
			if g := r.Grants[0]; g.Missing || g.Outdated || g.Problem != "" || n.d.listFiles("roots") != trustFiles {
				t.Fatalf("step %d: %+v, files %s", step, g, n.d.listFiles("roots"))
			}
			n.checkAuthorityFiles(t, "roots")
			time.Sleep(time.Hour)
			n.start()
			if n.settled(t); n.d.writes != step+1 || n.d.due["roots.service"] != step+1 || w.issues > 0 {
				t.Fatalf("step %d: %d writes, reloads %v, %d issues", step, n.d.writes, n.d.due, w.issues)
			}
		}
	})
}

// checkAuthorityFiles checks that trust.p12 has all roots, and crl.der all revoked certificates.
func (n *node) checkAuthorityFiles(t *testing.T, grant string) {
	t.Helper()
	roots := n.w.roots["ca"]
	store, err := pkcs12.DecodeTrustStore([]byte(n.d.file(grant, grants.TrustP12File)), "")
	if err != nil || len(store) != len(roots) || !store[len(store)-1].Equal(roots[len(roots)-1].Cert) {
		t.Errorf("trust.p12 has %d roots: %v", len(store), err)
	}
	list, err := x509.ParseRevocationList([]byte(n.d.file(grant, grants.CRLDERFile)))
	if err != nil || list.CheckSignatureFrom(roots[0].Cert) != nil || len(list.RevokedCertificateEntries) != len(n.w.revoked["ca"].Serials) {
		t.Errorf("crl.der is not the whole list of the issuing root: %v", err)
	}
}

// TestTrustChangesKind: no file of the former kind stays, least of all a key.
func TestTrustChangesKind(t *testing.T) {
	const certFiles = "both.pem ca.pem cert.pem crl.der crl.pem key.pem trust.p12"
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() { w.values["token"] = "hush" })
		for _, c := range []struct {
			grant grants.Grant
			files string
		}{
			{certGrant("x"), certFiles},
			{trustGrant("x"), trustFiles},
			{grants.Grant{Name: "x", Secret: "token"}, grants.SecretFile},
			{trustGrant("x"), trustFiles},
			{certGrant("x"), certFiles},
			{trustGrant("x"), trustFiles},
			{grants.Grant{Name: "x", Secret: "unset"}, ""},
		} {
			w.change(func() { w.grants = []grants.Grant{c.grant} })
			if n.settled(t); n.d.listFiles("x") != c.files {
				t.Errorf("%+v has the files %s", c.grant, n.d.listFiles("x"))
			}
		}
	})
}

// TestTrustFollowsUntilFirstCertificate: the service goes on reading the former grant's lists.
func TestTrustFollowsUntilFirstCertificate(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() { w.grants = []grants.Grant{trustGrant("x")} })
		n.settled(t)
		w.change(func() {
			w.grants, w.refuses = []grants.Grant{certGrant("x")}, true
			w.revokeSerial(grants.Serial{0x40, 1})
		})
		synctest.Wait()
		n.checkAuthorityFiles(t, "x")
	})
}

func subjectGrant(name, commonName string, organizations ...string) grants.Grant {
	g := certGrant(name)
	g.Certificate.CommonName, g.Certificate.Organizations = commonName, organizations
	return g
}

func (d *disk) readSubject(grant string) string {
	files, _ := d.Files(grant)
	if p := readPair(files); p != nil {
		return p.cert.Subject.String()
	}
	return ""
}

func TestChangedSubjectReplacesCertificate(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		for _, c := range []struct {
			grant grants.Grant
			want  string
		}{
			{certGrant("x"), "CN=db1.example,O=Rolekey"},
			{subjectGrant("x", "", "ops"), "CN=db1.example,O=ops"},
			{subjectGrant("x", "node:{short_name}", "ops"), "CN=node:db1,O=ops"},
			{subjectGrant("x", "node:{short_name}"), "CN=node:db1,O=Rolekey"},
		} {
			w.change(func() { w.grants = []grants.Grant{c.grant} })
			if n.settled(t); n.d.readSubject("x") != c.want {
				t.Errorf("subject %s, want %s", n.d.readSubject("x"), c.want)
			}
		}
	})
}

// TestLongSubjectStopsOneGrant: the node says why, keeps what it has, and follows in all else.
func TestLongSubjectStopsOneGrant(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		w.change(func() { w.grants = []grants.Grant{subjectGrant("had", "system:node:{name}"), certGrant("web")} })
		n.settled(t)
		w.change(func() {
			w.name = cluster.Name(strings.Repeat("a", 50) + ".example")
			w.grants = append(w.grants, subjectGrant("later", "system:node:{name}"))
			w.revokeSerial(grants.Serial{0x40, 1})
		})
		r := n.settled(t).Grants
		if !r[0].Outdated || !r[1].Missing || !strings.Contains(r[0].Problem, "the limit is 64") || !strings.Contains(r[1].Problem, "grant.later.common_name") || r[2].Problem != "" {
			t.Errorf("%+v", r)
		}
		if n.d.readSubject("had") != "CN=system:node:db1.example,O=Rolekey" || n.d.listFiles("later") != "" || !strings.Contains(n.d.readSubject("web"), string(w.name)) {
			t.Errorf("subjects %s and %s, files %s", n.d.readSubject("had"), n.d.readSubject("web"), n.d.listFiles("later"))
		}
		n.checkAuthorityFiles(t, "had")
		if time.Sleep(24 * time.Hour); w.issues != 2 {
			t.Errorf("%d issues", w.issues)
		}
	})
}

func TestShortNameInFileIsSwitchedOn(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		for _, want := range []string{"{short_name}", "db1", "{short_name}"} {
			w.change(func() {
				w.values["f"], w.grants = "{short_name}", []grants.Grant{{Name: "x", File: "f", ShortName: want == "db1"}}
			})
			if n.settled(t); n.d.file("x", "f") != want {
				t.Errorf("got %q, want %q", n.d.file("x", "f"), want)
			}
		}
	})
}
