package cli

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"slices"
	"testing"
	"time"

	"rolekey/masterd/state"
	"rolekey/pki"
)

// siteChain holds the PEM files that a site's CA supplies for a server.
type siteChain struct{ key, leaf, renewed, issuing, root []byte }

func makeSiteChain(t *testing.T, names ...string) (c siteChain) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	var parent *x509.Certificate
	signer, err := pki.GenerateKey()
	check(err)
	for i, into := range [][]*[]byte{{&c.root}, {&c.issuing}, {&c.leaf, &c.renewed}} {
		tmpl := &x509.Certificate{Subject: pkix.Name{CommonName: fmt.Sprint("site ", i)}, DNSNames: names, NotAfter: time.Now().AddDate(10, 0, 0)}
		key := signer
		if parent == nil {
			parent = tmpl
		} else {
			key, err = pki.GenerateKey()
			check(err)
		}
		for _, file := range into {
			der, err := x509.CreateCertificate(rand.Reader, tmpl, parent, key.Public(), signer)
			check(err)
			*file = pki.EncodeCert(der)
		}
		parent, signer = tmpl, key
	}

	secret, err := pki.EncodeKey(signer)
	check(err)
	c.key = secret.Reveal()
	return c
}

func TestOwnCertificateIsUsedWholeOrRefused(t *testing.T) {
	m, c := upgraded(t, 1), makeSiteChain(t, "lab.test")
	wantChain := func(after string) {
		t.Helper()
		s, err := m.b.State()
		if err != nil || !bytes.Equal(s.RAPI.Cert, slices.Concat(c.leaf, c.issuing, c.root)) || !bytes.Equal(s.RAPI.Key.Reveal(), c.key) {
			t.Fatalf("after %s, the API lacks the whole chain in order, or its key (%v)", after, err)
		}
	}

	m.want(Cluster, "renew-crypto", "--rapi-certificate", writeTemp(t, c.leaf), "--rapi-key", writeTemp(t, c.key, c.root, c.issuing))
	wantChain("issuers in the key's file")
	m.b.Do(state.KindRAPICert, state.RAPICertChange{})
	m.want(Cluster, "renew-crypto", "--rapi-certificate", writeTemp(t, c.root, c.issuing, c.key, c.leaf))
	wantChain("root first")

	joined := slices.Concat(c.key, c.leaf, bytes.TrimSpace(c.issuing))
	for says, text := range map[string][]byte{
		fmt.Sprintf("line %d: two blocks are joined", bytes.Count(joined, []byte("\n"))+1): slices.Concat(joined, c.root),

		"line 1: the private key is encrypted": slices.Concat(bytes.ReplaceAll(c.key, []byte("PRIVATE"), []byte("ENCRYPTED PRIVATE")), c.leaf),
		"a second certificate":                 slices.Concat(c.key, c.leaf, c.renewed),
		"larger than":                          bytes.Repeat(c.leaf, 200),
	} {
		m.fail(ExitFailed, says, Cluster, "renew-crypto", "--rapi-certificate", writeTemp(t, text))
		wantChain(says)
	}
}
