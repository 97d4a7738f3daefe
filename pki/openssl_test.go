package pki

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"rolekey/cluster"
	"rolekey/tests/harness/suite"
)

// TestOpenSSLVerifies: clients of the remote API use OpenSSL. It must accept the
// certificates also if the cluster has the name of a node or of a person, and if
// its CA is from an earlier release.
func TestOpenSSLVerifies(t *testing.T) {
	openssl, err := exec.LookPath("openssl")
	if err != nil {
		suite.ReportMissing(t, "%v", err)
	}
	const name = cluster.Name("cluster.example")
	ca := newTestCA(t)
	rapi := func(ca *CA) []byte {
		return must(ca.IssueRAPI(RAPIRequest{Node: testNode, Names: []cluster.Name{name, "node7.example"}, Addresses: testAddrs, PublicKey: newKey(t).Public()}, testNow))(t)
	}
	server := request(t, KindServer)
	server.Name = name
	old := oldCA(t, ca)
	for what, c := range map[string]struct {
		ca      *CA
		der     []byte
		purpose string
	}{
		"remote API":                     {ca, rapi(ca), "sslserver"},
		"remote API of an older cluster": {old, rapi(old), "sslserver"},
		"noded":                          {ca, must(ca.Issue(server, testNow))(t), "sslserver"},
		"administrator":                  {ca, must(ca.IssueAdmin(string(name), newKey(t).Public(), testNow, day))(t), "sslclient"},
	} {
		dir := t.TempDir()
		for file, der := range map[string][]byte{"ca.pem": c.ca.Cert.Raw, "cert.pem": c.der} {
			text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
			if err := os.WriteFile(filepath.Join(dir, file), text, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		cmd := exec.Command(openssl, "verify", "-attime", strconv.FormatInt(testNow.Unix(), 10), "-no-CApath", "-CAfile", "ca.pem", "-purpose", c.purpose, "cert.pem")
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v: %s", what, err, out)
		}
	}
}

// oldCA is a CA as earlier releases made it: its subject is that of a node with
// the cluster's name.
func oldCA(t *testing.T, ca *CA) *CA {
	t.Helper()
	tmpl := *ca.Cert
	tmpl.Subject, tmpl.RawSubject = subject("cluster.example"), nil
	der := must(x509.CreateCertificate(rand.Reader, &tmpl, &tmpl, ca.Cert.PublicKey, ca.key()))(t)
	return must(newCA(der, ca.key()))(t)
}
