package recipients

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	"filippo.io/age/armor"

	"rolekey/cluster"
	"rolekey/tests/harness/suite"
)

// lockedPEM returns a key in the format of old ssh-keygen versions.
func lockedPEM(t testing.TB, key *rsa.PrivateKey, passphrase string) string {
	t.Helper()
	//lint:ignore SA1019 people still have such files
	block, err := x509.EncryptPEMBlock(rand.Reader, "RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(key), []byte(passphrase), x509.PEMCipherAES128)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(block))
}

// TestEncryptedIdentityFile: age recommends to encrypt the file of identities.
func TestEncryptedIdentityFile(t *testing.T) {
	p := people(t)["age"]
	key := must(age.NewScryptRecipient("open"))(t)
	key.SetWorkFactor(10)
	var file bytes.Buffer
	wrapped := armor.NewWriter(&file)
	w := must(age.Encrypt(wrapped, key))(t)
	_, err := io.WriteString(w, p.private)
	if err := errors.Join(err, w.Close(), wrapped.Close()); err != nil {
		t.Fatal(err)
	}
	sealed := must(Encrypt([]Recipient{must(Parse(p.public))(t)}, cluster.NewSecret([]byte(secret))))(t)
	if got, err := Decrypt(sealed, file.Bytes(), typing("open")); err != nil || string(got.Reveal()) != secret {
		t.Errorf("got %v", err)
	}
	if _, err := Decrypt(sealed, file.Bytes(), typing("wrong")); err == nil || !strings.Contains(err.Error(), "passphrase") {
		t.Errorf("wrong passphrase: got %v", err)
	}
}

// TestG6IdentityErrorsTellNothing: errors do not quote the file, since it may be secret.
func TestG6IdentityErrorsTellNothing(t *testing.T) {
	locked := people(t)["ssh-ed25519, locked"].private
	for name, tt := range map[string]struct {
		file, want string
		passphrase func() ([]byte, error)
	}{
		"other file":         {"SECRET-" + strings.Repeat("x", 40), "neither", nil},
		"empty":              {"", "neither", nil},
		"cut":                {"AGE-SECRET-KEY-1SECRET", "line 1: the key has a typo", nil},
		"large":              {strings.Repeat("x", MaxIdentity+1), "larger", nil},
		"OpenPGP":            {"-----BEGIN PGP PRIVATE KEY BLOCK-----\nSECRET", "gpg -d", nil},
		"nobody to ask":      {locked, "has a passphrase", nil},
		"wrong passphrase":   {locked, "passphrase of the ssh key is wrong", typing("SECRET")},
		"interrupted prompt": {locked, "interrupted", func() ([]byte, error) { return nil, errors.New("interrupted") }},
	} {
		_, err := Identities([]byte(tt.file), tt.passphrase)
		if err == nil || strings.Contains(err.Error(), "SECRET") || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", name, err, tt.want)
		}
	}
}

func TestDecryptWhatPeopleSend(t *testing.T) {
	p := people(t)["age"]
	sealed := must(Encrypt([]Recipient{must(Parse(p.public))(t)}, cluster.NewSecret([]byte(secret))))(t)
	mailed := "\ufeff" + strings.ReplaceAll(string(sealed), "\n", " \r\n")
	if got, err := Decrypt([]byte(mailed), []byte(p.private), nil); err != nil || string(got.Reveal()) != secret {
		t.Errorf("mailed: got %v", err)
	}
	for name, tt := range map[string]struct{ file, want string }{
		"cut":       {string(sealed[:len(sealed)-60]), ""},
		"OpenPGP":   {"-----BEGIN PGP MESSAGE-----\n", "gpg -d"},
		"not age":   {secret, "no file"},
		"too large": {strings.Repeat("x", maxSealed+1), "larger"},
	} {
		if _, err := Decrypt([]byte(tt.file), []byte(p.private), nil); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// TestSSHKeygen reads the files of ssh-keygen.
func TestSSHKeygen(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.RequirePrograms(t, "ssh-keygen")
	for _, kind := range []string{"ed25519", "rsa"} {
		path := filepath.Join(t.TempDir(), "key")
		if out, err := exec.Command("ssh-keygen", "-q", "-t", kind, "-N", "open sesame", "-C", "alice@desk", "-f", path).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		r := must(Parse(string(must(os.ReadFile(path + ".pub"))(t))))(t)
		sealed := must(Encrypt([]Recipient{r}, cluster.NewSecret([]byte(secret))))(t)
		got, err := Decrypt(sealed, must(os.ReadFile(path))(t), typing("open sesame"))
		if err != nil || string(got.Reveal()) != secret || r.Comment != "alice@desk" {
			t.Errorf("%s: %+v, %v", kind, r, err)
		}
	}
}
