package people

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"strings"
	"testing"
	"time"

	"rolekey/tools/cli/clitest"
	"rolekey/tools/cli/core"
)

func TestCSRFiles(t *testing.T) {
	csr, private := clitest.MakeCSR(t)
	request := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: csr}))
	key := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
	cert, _ := clitest.MakeWebPEM(t, time.Now().Add(time.Hour))
	for _, text := range []string{string(csr), "Certificate Request:\n  Data:\n" + request, strings.ReplaceAll(request, " CERT", " NEW CERT")} {
		if got, err := readCSR(&core.App{}, clitest.WriteFile(t, "csr", text)); err != nil || !bytes.Equal(got, csr) {
			t.Errorf("%.30q: %v", text, err)
		}
	}
	for text, says := range map[string]string{
		key + request: "private key beside the request", request + key: "private key beside the request", key: "is a private key",
		string(private): "no certificate request", request + request: "several", request[:100]: "cut off", string(cert): "not a request", "": "no certificate request",
		request + "x" + string(cert): "damaged boundary", "\n" + strings.Replace(request, "\nM", "\nA", 1): "line 2: the certificate request",
	} {
		if got, err := readCSR(&core.App{}, clitest.WriteFile(t, "csr", text)); got != nil || err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%.30q: %v", text, err)
		}
	}
}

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
