package upgrade

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// hire makes somebody an administrator with a certificate, and returns its digest.
func (c *lab) hire(name string) string {
	c.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		c.t.Fatal(err)
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err != nil {
		c.t.Fatal(err)
	}
	c.wants("gnt-cluster", "admin", "add", name, "--csr", c.file(name+".csr", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: csr})))
	digest, err := c.certificateOf(name)
	if err != nil {
		c.t.Fatal(err)
	}
	return digest
}

const authorizedKeys = "root/.ssh/authorized_keys"

// admits returns an error unless root's authorized_keys on a node has the key, or lacks it.
func (c *lab) admits(node, key string, want bool) error {
	if text := c.read(node, authorizedKeys); strings.Contains(text, key) != want {
		return fmt.Errorf("%s must have the key %s: %t, but has:\n%s", node, key, want, text)
	}
	return nil
}

// file writes a file that the commands on all nodes can read.
func (c *lab) file(name string, text []byte) string {
	c.t.Helper()
	path := filepath.Join(filepath.Dir(c.dir), name)
	if err := os.WriteFile(path, text, 0o644); err != nil {
		c.t.Fatal(err)
	}
	return path
}

func (c *lab) certificateOf(name string) (string, error) {
	text, err := c.onMaster("gnt-cluster", "admin", "list", "--json")
	if err != nil {
		return "", err
	}
	var list []struct{ Name, Digest string }
	if err := json.Unmarshal([]byte(document.FindString(text)), &list); err != nil {
		return "", fmt.Errorf("%w: %s", err, text)
	}
	for _, a := range list {
		if a.Name == name && a.Digest != "" {
			return a.Digest, nil
		}
	}
	return "", fmt.Errorf("%s has no certificate: %s", name, text)
}

// keepsAdmin checks that an administrator of an earlier release still has the certificate,
// and can get an SSH key beside it.
func (c *lab) keepsAdmin(name, digest string) {
	c.t.Helper()
	c.wants("gnt-cluster", "admin", "modify", name, "--ssh-key", c.file(name+".pub", []byte(c.newSSHKey())))
	if got, err := c.certificateOf(name); err != nil || got != digest {
		c.t.Errorf("the certificate of %s is %s, it was %s: %v", name, got, digest, err)
	}
	c.wants("gnt-cluster", "admin", "remove", name, "--yes-do-it")
}
