package recipients_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"golang.org/x/crypto/ssh"
	"pgregory.net/rapid"

	"rolekey/internal/input/recipients"
	"rolekey/internal/input/recipients/keytest"
	_ "rolekey/tests/harness/seeded"
)

func newAge(t *testing.T) *age.X25519Identity {
	t.Helper()
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// newSSH returns a public key as a line, and in the format of RFC 4716.
func newSSH(t *testing.T) (line, block string) {
	t.Helper()
	public, _, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	key, err := ssh.NewPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	blob := base64.StdEncoding.EncodeToString(key.Marshal())
	return "ssh-ed25519 " + blob, "---- BEGIN SSH2 PUBLIC KEY ----\nComment: \"bob\"\n" + blob[:64] + "\n" + blob[64:] + "\n---- END SSH2 PUBLIC KEY ----"
}

// However keys are put together, all of them are used or the text is refused. On lines of their
// own they are used.
func TestNoKeyIsDropped(t *testing.T) {
	line, _ := newSSH(t)
	commented, _ := newSSH(t)
	_, putty := newSSH(t)
	forms := []string{
		newAge(t).Recipient().String(), newAge(t).Recipient().String(), line, commented + " bob@desk", putty,
		strings.TrimSpace(keytest.NewPGP(t, "carol", 4, born).Public()), strings.TrimSpace(keytest.NewPGP(t, "dave", 6, born).Public()),
		accept(t, keytest.NewPGP(t, "erin", 4, born).Public(), now).Text,
	}
	for i, first := range forms {
		for _, second := range slices.Delete(slices.Clone(forms), i, i+1) {
			for _, between := range []string{"\n", "\r\n\r\n# next\r\n", "", " ", ","} {
				text := first + between + second
				got, err := recipients.AcceptAll([]byte(text), now)
				if err == nil && len(got) != 2 || err != nil && strings.Contains(between, "\n") {
					t.Errorf("%s\ngives %v, %v", text, got, err)
				}
			}
		}
	}
}

func TestInputForms(t *testing.T) {
	carol, dave := keytest.NewPGP(t, "carol", 4, born), keytest.NewPGP(t, "dave", 6, born)
	var binary bytes.Buffer
	for _, key := range []*keytest.PGP{carol, dave} {
		if err := key.Serialize(&binary); err != nil {
			t.Fatal(err)
		}
	}
	x, stored := newAge(t).Recipient().String(), accept(t, carol.Public(), now).Text
	for name, tt := range map[string]struct {
		text string
		keys int
	}{
		"gpg --export of two": {binary.String(), 2},
		"in a mail":           {"Hello,\nhere is my key.\n\n" + carol.Public() + "\n-- \nCarol\n", 1},
		"folded age key":      {x[:30] + "\n" + x[30:], 1},
		"folded stored key":   {stored[:70] + "\n" + stored[70:], 1},
		"twice":               {x + "\n" + strings.ToUpper(x) + "\n" + carol.Public() + stored, 2},
	} {
		if got, err := recipients.AcceptAll([]byte(tt.text), now); err != nil || len(got) != tt.keys {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}

func TestInputRefusals(t *testing.T) {
	id, carol := newAge(t), keytest.NewPGP(t, "carol", 4, born)
	x, many := id.Recipient().String(), ""
	line, _ := newSSH(t)
	for range recipients.MaxKeys + 1 {
		many += newAge(t).Recipient().String() + "\n"
	}
	for text, want := range map[string]string{
		"# nobody\n":                          "no key",
		x + "\nSECRET\n":                      "line 2: this is no public key",
		x + " " + x:                           "line 1: one line holds several keys",
		"\n" + line + line:                    "line 2: one line holds several keys",
		line[:40] + "\n" + line[40:]:          "folded",
		carol.Public() + line[:40]:            "damaged",
		carol.Public()[:300] + carol.Public(): "not complete",
		carol.Private():                       "private key",
		x + "\n" + id.String():                "private key",
		"age1yubikey1qwerty":                  "age-plugin-yubikey",
		x + "\n" + keytest.UselessAge:         "nothing can be encrypted",
		many:                                  "more than 16 keys",
	} {
		if got, err := recipients.AcceptAll([]byte(text), now); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s\ngives %v, %v; want %q", text, got, err, want)
		}
	}
}

// A key from paper is read in any case, and with blanks and line breaks anywhere in its secret.
func TestTypedIdentity(t *testing.T) {
	id := newAge(t)
	rapid.Check(t, func(t *rapid.T) {
		typed := "# Unlocks the master candidates\n"
		for i, r := range id.String() {
			if i >= len("AGE-") {
				typed += rapid.SampledFrom([]string{"", "", "", "", " ", "\n", "\r\n"}).Draw(t, "gap")
			}
			typed += rapid.SampledFrom([]string{string(r), strings.ToLower(string(r))}).Draw(t, "letter")
		}
		ids, err := recipients.Identities([]byte(typed), nil)
		if err != nil || len(ids) != 1 || ids[0].(*age.X25519Identity).String() != id.String() {
			t.Fatalf("got %d keys, %v", len(ids), err)
		}
	})
}

// The error names the line and the cause, and no part of the secret.
func TestIdentityRefusals(t *testing.T) {
	id := newAge(t)
	key, other := id.String(), "Q"
	if key[30] == 'Q' {
		other = "P"
	}
	line, _ := newSSH(t)
	for text, want := range map[string]string{
		"# safe\n" + key[:30] + other + key[31:]:           "line 2: the key has a typo: its checksum is wrong",
		key[:30] + "O" + key[31:50] + "\n" + key[50:]:      "lines 1 to 2: the key has a typo in character 31",
		key[:30] + key[31:]:                                "73 characters instead of 74",
		"AGE-SECRET-KEY-I" + key[16:]:                      "typo in its first 16 characters",
		key + key:                                          "line 1: one line holds several keys",
		key + "\nin the safe\n":                            "line 2: this is no age identity",
		key + "\nAGE-PLUGIN-YUBIKEY-1" + key[16:]:          "line 2: this key needs a plugin",
		"PuTTY-User-Key-File-3: ssh-ed25519\n" + key[16:]:  "line 1: this is a key in PuTTY's format",
		"-----BEGIN OPENSSH PRIVATE KEY-----\n" + key[16:]: "cut off",
		id.Recipient().String():                            "line 1: this is a public key",
		line:                                               "line 1: this is a public key",
		string(encrypt(t, accept(t, line, now))):           "not with a passphrase",
		keytest.NewPGP(t, "carol", 4, born).Private():      "leave out --identity",
	} {
		_, err := recipients.Identities([]byte(text), nil)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), key[18:26]) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
