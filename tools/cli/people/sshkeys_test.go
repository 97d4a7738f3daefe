package people

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"errors"
	"math/big"
	"os"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/sshkeys"
	"rolekey/tools/cli/clitest"
	"rolekey/tools/cli/core"
)

// TestReadSSHKeys reads what people have.
func TestReadSSHKeys(t *testing.T) {
	_, key := clitest.WriteKeyPair(t)
	_, other := clitest.WriteKeyPair(t)
	line := func(k cluster.SSHKey) string { return k.Type + " " + base64.StdEncoding.EncodeToString(k.Blob) }
	word := base64.StdEncoding.EncodeToString(key.Blob)
	token := ssh.Marshal(struct {
		Type, Key, App string
	}{"sk-ssh-ed25519@openssh.com", strings.Repeat("k", 32), "ssh:"})
	weak, err := ssh.NewPublicKey(&rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(1), 1023, 1), E: 65537})
	if err != nil {
		t.Fatal(err)
	}
	dsa := ssh.Marshal(struct {
		Type       string
		P, Q, G, Y *big.Int
	}{"ssh-dss", new(big.Int).SetBit(big.NewInt(1), 1023, 1), new(big.Int).SetBit(big.NewInt(1), 159, 1), big.NewInt(2), big.NewInt(4)})
	parsed, err := sshkeys.ParseKey(key)
	if err != nil {
		t.Fatal(err)
	}
	text, _, err := sshkeys.Generate(cluster.DefaultSSHKey, "authority")
	if err != nil {
		t.Fatal(err)
	}
	signer, err := sshkeys.ParsePrivate(text)
	if err != nil {
		t.Fatal(err)
	}
	cert := &ssh.Certificate{Key: parsed, CertType: ssh.UserCert, ValidPrincipals: []string{"root"}, ValidBefore: ssh.CertTimeInfinity}
	if err := cert.SignCert(rand.Reader, signer); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		text string
		keys int
		says string
	}{
		"plain":                 {line(key) + " alice@laptop\n", 1, ""},
		"without a newline":     {line(key), 1, ""},
		"from Windows":          {"\ufeff# keys of alice\r\n\r\n" + line(key) + " alice@laptop\r\n" + line(other) + "\r\n", 2, ""},
		"twice":                 {line(key) + " a\n" + line(key) + " b\n", 1, ""},
		"a comment with blanks": {line(key) + " Alice's \x1b[31mlaptop, 2026\n", 1, ""},
		"on a token":            {line(cluster.SSHKey{Type: "sk-ssh-ed25519@openssh.com", Blob: token}), 1, ""},
		"of PuTTY":              {"---- BEGIN SSH2 PUBLIC KEY ----\nComment: \"ed25519-key: 2026\"\nSubject: a\\\nb\n" + word[:64] + "\n" + word[64:] + "\n---- END SSH2 PUBLIC KEY ----\n", 1, ""},
		"with options":          {`from="192.0.2.1",no-pty ` + line(key), 0, "line 1: options before the key are not taken over"},
		"cut off":               {line(other) + "\n" + line(key)[:40] + "\n", 0, "line 2: this is no public SSH key"},
		"a certificate":         {string(ssh.MarshalAuthorizedKey(cert)), 0, "this is a certificate"},
		"a weak key":            {string(ssh.MarshalAuthorizedKey(weak)), 0, "ssh-rsa key of 1024 bits: want 2048 or more. ssh-keygen -t ed25519"},
		"a DSA key":             {"ssh-dss " + base64.StdEncoding.EncodeToString(dsa), 0, `type "ssh-dss" is not allowed: use ssh-ed25519`},
		"nothing":               {"# none yet\n", 0, "contains no SSH key"},
		"a PuTTY file":          {"PuTTY-User-Key-File-3: ssh-ed25519\nPrivate-Lines: 1\nSECRET\n", 0, "is a private key"},
		"a host's entry":        {"node1.example " + line(key), 0, "options before the key"},
	} {
		a := &core.App{In: strings.NewReader(c.text)}
		keys, err := readSSHKeys(a, []string{"-"})
		if len(keys) != c.keys || (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %d keys, %v", name, len(keys), err)
		}
		if err != nil && (strings.Contains(err.Error(), "SECRET") || strings.Contains(err.Error(), "\x1b")) {
			t.Errorf("%s: the error shows the file: %v", name, err)
		}
	}
}

// TestKeyAsArgument: people paste the key instead of the name of its file.
func TestKeyAsArgument(t *testing.T) {
	_, key := clitest.WriteKeyPair(t)
	a := &core.App{}
	pasted := key.Type + " " + base64.StdEncoding.EncodeToString(key.Blob) + " alice@laptop"
	if keys, err := readSSHKeys(a, []string{pasted}); err != nil || len(keys) != 1 || !keys[0].Equal(key) {
		t.Errorf("%d keys, %v", len(keys), err)
	}
	if _, err := readSSHKeys(a, []string{"no such file"}); err == nil || !errors.Is(err, os.ErrNotExist) {
		t.Error(err)
	}
}

func TestSSHKeyArguments(t *testing.T) {
	long, err := ssh.NewPublicKey(&rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(1), 4095, 1), E: 65537})
	if err != nil {
		t.Fatal(err)
	}
	line, _ := clitest.FormatPublicKey(t, sshkeys.KeyOf(long))
	putty := "---- BEGIN SSH2 PUBLIC KEY ---- \n" + strings.Fields(line)[1] + " \n---- END SSH2 PUBLIC KEY ---- \n"
	for _, arg := range []string{line, "@" + clitest.WriteFile(t, "a.pub", line), clitest.WriteFile(t, "putty", putty)} {
		if keys, err := readSSHKeys(&core.App{}, []string{arg}); err != nil || len(keys) != 1 {
			t.Errorf("%.40s: %d keys, %v", arg, len(keys), err)
		}
	}
	for text, says := range map[string]string{
		line + " a@desk" + line:         "several keys",
		line[:70] + "\n" + line[70:]:    "folded",
		`command="rrsync /srv" ` + line: "full root shell",
		"verify-required " + line:       "only for security keys",
		"no-touch-required " + line:     "only for security keys",
	} {
		if _, err := readSSHKeys(&core.App{}, []string{text}); err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "Remove them") {
			t.Errorf("%.40s: %v", text, err)
		}
	}
}
