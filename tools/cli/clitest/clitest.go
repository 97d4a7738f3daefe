package clitest

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

// WriteKeyPair writes a new key pair, and returns the path of the private half.
func WriteKeyPair(t *testing.T) (private string, key cluster.SSHKey) {
	t.Helper()
	text, key, err := sshkeys.Generate(cluster.DefaultSSHKey, "alice@laptop")
	if err != nil {
		t.Fatal(err)
	}
	d := sshkeys.KeyDir{Path: filepath.Join(t.TempDir(), "keys")}
	if err := d.Add(text, cluster.NodeID{1}); err != nil {
		t.Fatal(err)
	}
	return d.PrivateFile(), key
}

// FormatPublicKey returns k both as a line for authorized_keys and as a parsed public key.
func FormatPublicKey(t *testing.T, k cluster.SSHKey) (line string, public ssh.PublicKey) {
	t.Helper()
	public, err := ssh.ParsePublicKey(k.Blob)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(public))), public
}

// MakeCSR returns a certificate request and its private key.
func MakeCSR(t *testing.T) (csr, private []byte) {
	t.Helper()
	key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{7}, 32))
	csr, err := x509.CreateCertificateRequest(nil, &x509.CertificateRequest{}, key)
	if err != nil {
		t.Fatal(err)
	}
	if private, err = x509.MarshalPKCS8PrivateKey(key); err != nil {
		t.Fatal(err)
	}
	return csr, private
}

// WriteFile writes text to a file with mode 0600 in a new temporary directory, and returns its path.
func WriteFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// ListUsers returns the text of a file with n users of the remote API. Each user name is the given
// prefix followed by a number.
func ListUsers(prefix string, n int) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, "%s%d long-enough\n", prefix, i)
	}
	return text.String()
}

// Sample public keys for tests.
const (
	AgeKey  = "age1eypt8yyawlfu2vqn2wa0nxlzfqsc8fu6heaf9l275kwgftvdzecqx8wgwu"
	AgeKey2 = "age130d0l0t6emrm3h2dfclw0ze0ukelhgzgn8rmmxr67u93atfs34ysxg2ys6"
	SSHKey  = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIEH/2SR2gnyyhxLz7efkKXqaLrwGWPKHSi2iTCVp51zo"
)

// MakeWebPEM returns a certificate that is valid until the given time, and its key.
func MakeWebPEM(t *testing.T, end time.Time) (cert, key []byte) {
	t.Helper()
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	tmpl := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "rapi.lab.test"}, NotBefore: end.AddDate(-1, 0, 0), NotAfter: end}
	tmpl.DNSNames = []string{"*.lab.test"}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, k.Public(), k)
	if err != nil {
		t.Fatal(err)
	}

	text, err := x509.MarshalPKCS8PrivateKey(k)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: text})
}

// InstallFakeSSH adds a fake ssh to PATH, and returns the path of the file in which the fake records
// its arguments. The fake runs commands on this machine, with the target host's name in $HOST. It
// treats node3 as unreachable.
func InstallFakeSSH(t *testing.T) (seen string) {
	t.Helper()
	dir := t.TempDir()
	seen = filepath.Join(dir, "seen")

	text := `#!/bin/sh
printf '%s|' "$@" >>` + seen + `; echo >>` + seen + `
while [ "$1" != -- ]; do shift; done
HOST=$2; export HOST
[ "$HOST" = node3.lab.test ] && { echo "ssh: connect to host $HOST: no route" >&2; exit 255; }
shift 2
exec sh -c "$*"
`
	if err := os.WriteFile(filepath.Join(dir, "ssh"), []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}

	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return seen
}

// EncodeAsEditors returns text as various editors would save it (with CRLF, with a byte order mark, as
// UTF-16 and so on), keyed by the name of the variant.
func EncodeAsEditors(text string) map[string]string {
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	var wide []byte
	for _, u := range utf16.Encode([]rune("\ufeff" + windows)) {
		wide = binary.LittleEndian.AppendUint16(wide, u)
	}
	return map[string]string{
		"plain": text, "no last line end": strings.TrimSuffix(text, "\n"), "empty lines": "\n" + text + "\n \n",
		"Windows": windows, "mark": "\ufeff" + windows, "UTF-16": string(wide),
	}
}
