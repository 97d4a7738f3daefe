package cli

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"io"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"golang.org/x/crypto/ssh"

	"rolekey/internal/input/recipients"
	"rolekey/internal/input/recipients/keytest"
)

func TestOnMasterSendsNoPrivateKey(t *testing.T) {
	s := newSite(t)
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der, err := x509.MarshalPKCS8PrivateKey(key)
	must(err)
	openSSH, err := ssh.MarshalPrivateKey(key, "")
	must(err)
	identity, err := age.GenerateX25519Identity()
	must(err)
	pgp := keytest.NewPGP(t, "alice", 4, time.Now())
	block, err := armor.Decode(strings.NewReader(pgp.Private()))
	must(err)
	packets, err := io.ReadAll(block.Body)
	must(err)
	for name, text := range map[string]string{
		"PEM": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), "DER": string(der),
		"OpenSSH": string(pem.EncodeToMemory(openSSH)), "age": identity.String(), "OpenPGP": pgp.Private(), "packets": string(packets),
		"UTF-16": "\xff\xfe" + strings.Join(strings.Split(identity.String(), ""), "\x00") + "\x00",
	} {
		for _, command := range []string{"secret set a --on-master", "file set a --exact --via=node1.lab.test"} {
			if r := s.nodes[1].given(text, Cluster, strings.Fields(command)...); r.code != ExitFailed || !strings.Contains(r.err, "holds a private key") {
				t.Errorf("%s, %s: %+v", name, command, r)
			}
		}
	}
	s.nodes[1].fail(ExitFailed, "holds a private key", Cluster, "grants", "apply", "--on-master", file(t, "# "+identity.String()))
	s.nodes[1].fail(ExitFailed, "holds a private key", Cluster, "add-tags", "--on-master", identity.String())
	if s.readLogins() != "" {
		t.Errorf("logins: %s", s.readLogins())
	}
	for _, text := range []string{pgp.Public(), identity.Recipient().String(), `secret = "age-secret-key-prod"`, "\x95\xff binary"} {
		if recipients.HoldsPrivateKey([]byte(text)) {
			t.Errorf("%q counts as a private key", text)
		}
	}
}
