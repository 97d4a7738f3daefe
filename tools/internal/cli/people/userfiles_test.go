package people

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"testing"

	"rolekey/tools/internal/cli/clitest"
	"rolekey/tools/internal/cli/core"
)

func TestPEMFiles(t *testing.T) {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	csr, err := x509.CreateCertificateRequest(nil, &x509.CertificateRequest{}, key)
	if err != nil {
		t.Fatal(err)
	}
	for form, text := range clitest.EncodeAsEditors("  " + string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: csr}))) {
		if got, err := readCSR(&core.App{}, clitest.WriteFile(t, "csr", text)); err != nil || !bytes.Equal(got, csr) {
			t.Errorf("%s: request: %v", form, err)
		}
	}
}
