package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/internal/input/pemfile"
)

// These certificates belong to their keys, and every handshake with them would fail.
func TestWebPairIsTried(t *testing.T) {
	now := time.Now()
	junk := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("junk")})
	for want, tt := range map[string]struct {
		curve elliptic.Curve
		more  []byte
	}{
		"":                        {elliptic.P384(), nil},
		"TLS cannot use this key": {elliptic.P224(), nil},
		"begins here is damaged":  {elliptic.P256(), junk},
	} {
		key := must(ecdsa.GenerateKey(tt.curve, rand.Reader))(t)
		tmpl := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: now.Add(-time.Hour), NotAfter: now.Add(time.Hour)}
		chain := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: must(x509.CreateCertificate(rand.Reader, tmpl, tmpl, key.Public(), key))(t)})
		private := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))(t)})
		_, err := ParseWebPair(must(pemfile.Parse("", slices.Concat(chain, tt.more, private)))(t), now)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
