package services

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/tests/harness/suite"
)

// TestOpenSSLReadsSubject: organizations are components of their own, and libvirt's demand on the
// key usage is met.
func TestOpenSSLReadsSubject(t *testing.T) {
	dir, root := t.TempDir(), newTestRoot(t)
	q, _ := request(t)
	q.CommonName, q.Organizations = "system:node:db1", []string{"system:nodes", "Büro, 2"}
	write(t, dir, "cert.pem", PEM(PEMCertificate, must(root.Issue(q, testNow))(t)))
	out, err := run(t, dir, "openssl", "x509", "-in", "cert.pem", "-noout", "-subject", "-nameopt", "utf8,sep_semi_plus_space", "-ext", "keyUsage")
	want := "subject=O=system:nodes; O=Büro, 2; CN=system:node:db1 X509v3 Key Usage: Digital Signature"
	if got := strings.Join(strings.Fields(out), " "); err != nil || got != want {
		t.Errorf("%v:\ngot  %s\nwant %s", err, got, want)
	}
}

// TestDefaultSubjectStays: without the keys for a subject, it has the bytes of release 0.2.0. A
// certificate of that release, with its critical key usage, need not be replaced.
func TestDefaultSubjectStays(t *testing.T) {
	root := newTestRoot(t)
	for _, name := range []string{"node7.example", strings.Repeat("a", 63) + ".example"} {
		q, key := request(t)
		q.DNS = []string{name}
		tmpl := must(root.template(&q, testNow.Truncate(time.Second)))(t)
		tmpl.Subject = pkix.Name{Organization: []string{"Rolekey"}, CommonName: shortenName(name, 64)}
		tmpl.ExtraExtensions, tmpl.KeyUsage = nil, x509.KeyUsageDigitalSignature
		released := must(x509.ParseCertificate(must(x509.CreateCertificate(nil, tmpl, root.Cert, q.PublicKey, root.key()))(t)))(t)
		got := must(x509.ParseCertificate(must(root.Issue(q, testNow))(t)))(t)
		if !bytes.Equal(got.RawSubject, released.RawSubject) || got.KeyUsage != released.KeyUsage {
			t.Errorf("subject %s, usage %d", got.Subject, got.KeyUsage)
		}
		if slices.ContainsFunc(got.Extensions, func(e pkix.Extension) bool { return e.Critical && e.Id.Equal(asn1.ObjectIdentifier{2, 5, 29, 15}) }) {
			t.Error("the key usage is critical")
		}
		if err := Check(released.Raw, root.Cert.Raw, key.Public(), q, testNow); err != nil {
			t.Error(err)
		}
	}
}

func TestSubjectIsNeverCut(t *testing.T) {
	root, long := newTestRoot(t), strings.Repeat("a", grants.MaxSubjectPart+1)
	for _, s := range []grants.Subject{{CommonName: long}, {Organizations: []string{"a", long}}} {
		q, _ := request(t)
		q.CommonName, q.Organizations = s.CommonName, s.Organizations
		if _, err := root.Issue(q, testNow); err == nil || !strings.Contains(err.Error(), "the limit is 64") {
			t.Errorf("%q: %v", s, err)
		}
	}
}

func TestCheckComparesSubject(t *testing.T) {
	root := newTestRoot(t)
	q, key := request(t)
	q.CommonName, q.Organizations = "a", []string{"b", "c"}
	der := must(root.Issue(q, testNow))(t)
	for _, s := range []grants.Subject{{CommonName: "a"}, {CommonName: "a", Organizations: []string{"b"}}, {Organizations: q.Organizations}} {
		other := q
		other.CommonName, other.Organizations = s.CommonName, s.Organizations
		if Check(der, root.Cert.Raw, key.Public(), other, testNow) == nil {
			t.Errorf("it counts as one for %q", s)
		}
	}
}

func TestRequestForPerson(t *testing.T) {
	base, _ := request(t)
	q := RequestForPerson("alice@example.com", &grants.Certificate{Use: []string{grants.UseClient}, Seconds: 300, CommonName: "{name}", Organizations: []string{"ops"}})
	q.Serial, q.PublicKey = base.Serial, base.PublicKey
	c := must(x509.ParseCertificate(must(newTestRoot(t).Issue(q, testNow))(t)))(t)
	if c.Subject.String() != "CN=alice@example.com,O=ops" || len(c.DNSNames)+len(c.IPAddresses) > 0 ||
		!slices.Equal(c.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}) || c.NotAfter.Sub(testNow) > 5*time.Minute {
		t.Errorf("%s, names %q, uses %v, until %s", c.Subject, c.DNSNames, c.ExtKeyUsage, c.NotAfter)
	}
}

// FuzzSubject: a certificate whose subject a grant may have is issued, with exactly that subject.
func FuzzSubject(f *testing.F) {
	root := newTestRoot(f)
	base, key := request(f)
	f.Add("system:node:{name}", "system:nodes", "db1.example")
	f.Add("*ä,+={short_name}", "{name}&", strings.Repeat("a", 58)+".b")
	f.Fuzz(func(t *testing.T, commonName, organization, node string) {
		c := &grants.Certificate{Authority: "a", Use: base.Use, Names: []string{"x.{name}"}, Seconds: 3600, CommonName: commonName, Organizations: []string{organization}}
		config := grants.Config{Authorities: []string{"a"}, Grants: []grants.Grant{{Name: "g", To: []string{grants.ToAll}, Certificate: c}}}
		list, item := &grants.List{Name: cluster.Name(node)}, &grants.Item{Name: "g", Certificate: c}
		if list.Name.Check() != nil || config.Check() != nil || item.CheckFit(list) != nil {
			return
		}
		q := RequestFor(list, item)
		q.Serial, q.PublicKey = base.Serial, base.PublicKey
		if err := Check(must(root.Issue(q, testNow))(t), root.Cert.Raw, key.Public(), q, testNow); err != nil {
			t.Error(err)
		}
	})
}

// trustProgram checks certificates against the default trust store, as JSSE does in a handshake.
const trustProgram = `
import java.io.FileInputStream;
import java.security.KeyStore;
import java.security.cert.*;
import javax.net.ssl.*;

public class Trust {
	public static void main(String[] files) throws Exception {
		check(files);
		System.setProperty("javax.net.ssl.trustStorePassword", "changeit");
		check(files);
	}

	static void check(String[] files) throws Exception {
		TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
		factory.init((KeyStore) null);
		for (String file : files) {
			X509Certificate[] chain = {(X509Certificate) CertificateFactory.getInstance("X.509").generateCertificate(new FileInputStream(file))};
			try {
				((X509TrustManager) factory.getTrustManagers()[0]).checkServerTrusted(chain, "ECDHE_ECDSA");
				System.out.println(file + " trusted");
			} catch (CertificateException e) {
				System.out.println(file + " refused");
			}
		}
	}
}
`

// TestJavaTrustsAllRoots: without a password, and with that of bundle.p12.
func TestJavaTrustsAllRoots(t *testing.T) {
	suite.RequirePrograms(t, "javac")
	dir, now, roots := t.TempDir(), time.Now(), map[string][]byte{}
	for _, name := range []string{"first", "second", "foreign"} {
		root := must(NewRoot("services", "cluster.example", now))(t)
		q, _ := request(t)
		roots[name] = root.Cert.Raw
		write(t, dir, name, must(root.Issue(q, now))(t))
	}
	trusted := [][]byte{roots["first"], roots["second"]}
	store := must(EncodeTrustStore(trusted))(t)
	if !bytes.Equal(store, must(EncodeTrustStore(trusted))(t)) {
		t.Error("the same roots give another file")
	}
	write(t, dir, "trust.p12", store)
	write(t, dir, "Trust.java", []byte(trustProgram))
	out, err := run(t, dir, "java", "-XX:TieredStopAtLevel=1", "-Djavax.net.ssl.trustStore=trust.p12", "Trust.java", "first", "second", "foreign")
	if err != nil || !strings.HasSuffix(out, strings.Repeat("first trusted\nsecond trusted\nforeign refused\n", 2)) {
		t.Errorf("%v: %s", err, out)
	}
}
