package ops

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/masterd/rapi/wire"
	"rolekey/pki"
)

// The master checks a request itself, because it need not come from gnt-cluster.
func TestOwnCertificateInRequest(t *testing.T) {
	now := time.Now()
	var certs, keys [][]byte
	for _, name := range []string{"server", "other"} {
		key, err := pki.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		tmpl := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: now.Add(time.Hour)}
		der, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		secret, err := pki.EncodeKey(key)
		if err != nil {
			t.Fatal(err)
		}
		certs, keys = append(certs, pki.EncodeCert(der)), append(keys, secret.Reveal())
	}

	// A key must not be stored among the certificates, which are not kept secret.
	pair, err := parseWebPair(wire.RAPICertificate{Certificate: slices.Concat(certs[1], keys[0], certs[0]), Key: keys[0]}, now)
	if err != nil || !bytes.Equal(pair.Chain, slices.Concat(certs...)) {
		t.Errorf("want only the certificates, beginning with the server's: %v", err)
	}

	_, err = PlanRAPICertificate(wire.RAPICertificate{Certificate: slices.Concat(certs[0], certs[1][1:]), Key: keys[0]}, now)
	if want := fmt.Sprintf(`"certificate", line %d: damaged boundary`, bytes.Count(certs[0], []byte("\n"))+1); !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}
