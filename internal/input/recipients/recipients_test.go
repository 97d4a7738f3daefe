package recipients

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/pem"
	"errors"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"filippo.io/age/tag"
	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
)

//testsum:norace the package starts no goroutines

const secret = "rklock1-1b4e28ba-the-secret"

// must returns v, or ends the test.
func must[V any](v V, err error) func(t testing.TB) V {
	return func(t testing.TB) V {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func sshLine(t testing.TB, key crypto.PublicKey) string {
	t.Helper()
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(must(ssh.NewPublicKey(key))(t))))
}

func sshPrivate(t testing.TB, key crypto.PrivateKey, passphrase string) string {
	t.Helper()
	if passphrase == "" {
		return string(pem.EncodeToMemory(must(ssh.MarshalPrivateKey(key, "alice"))(t)))
	}
	return string(pem.EncodeToMemory(must(ssh.MarshalPrivateKeyWithPassphrase(key, "alice", []byte(passphrase)))(t)))
}

func typing(passphrase string) func() ([]byte, error) {
	return func() ([]byte, error) { return []byte(passphrase), nil }
}

// person has a public key, and the file with its private half.
type person struct{ public, private, passphrase string }

var made map[string]person // by people; no test here is parallel

// people returns one person for each kind of key.
func people(t testing.TB) map[string]person {
	t.Helper()
	if made != nil {
		return made
	}
	x := must(age.GenerateX25519Identity())(t)
	pq := must(age.GenerateHybridIdentity())(t)
	_, ed, err := ed25519.GenerateKey(nil)
	r := must(rsa.GenerateKey(rand.Reader, 2048))(t)
	if err != nil {
		t.Fatal(err)
	}
	made = map[string]person{
		"age":                  {x.Recipient().String(), "# created: 2026\n" + x.String() + "\n", ""},
		"post-quantum":         {pq.Recipient().String(), pq.String(), ""},
		"ssh-ed25519":          {sshLine(t, ed.Public()) + " alice@desk", sshPrivate(t, ed, ""), ""},
		"ssh-ed25519, locked":  {sshLine(t, ed.Public()), sshPrivate(t, ed, "open"), "open"},
		"ssh-rsa":              {sshLine(t, r.Public()), sshPrivate(t, r, ""), ""},
		"ssh-rsa, locked, PEM": {sshLine(t, r.Public()), lockedPEM(t, r, "open"), "open"},
	}
	return made
}

// TestRoundTrip: everybody opens their own file, and nobody else's.
func TestRoundTrip(t *testing.T) {
	all := people(t)
	for name, p := range all {
		r, err := Parse(p.public)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if again := must(Parse(r.Text))(t); again.Text != r.Text || again.Fingerprint != r.Fingerprint || len(r.Fingerprint) > maxAgeKeyLength {
			t.Errorf("%s: %+v is read as %+v", name, r, again)
		}
		file := must(Encrypt([]Recipient{r}, cluster.NewSecret([]byte(secret))))(t)
		if !strings.HasPrefix(string(file), "-----BEGIN AGE ENCRYPTED FILE-----\n") {
			t.Errorf("%s: got %q", name, file)
		}
		for who, p := range all {
			plain, err := Decrypt(file, []byte(p.private), typing(p.passphrase))
			switch same := must(Parse(p.public))(t).Text == r.Text; {
			case same && (err != nil || string(plain.Reveal()) != secret):
				t.Errorf("%s cannot open their file: %v", who, err)
			case !same && !errors.Is(err, ErrOtherIdentity):
				t.Errorf("%s opens the file of %s, or %v", who, name, err)
			}
		}
	}
}

func TestSeveralRecipients(t *testing.T) {
	all := people(t)
	var to []Recipient
	for _, name := range []string{"age", "ssh-rsa"} {
		to = append(to, must(Parse(all[name].public))(t))
	}
	file := must(Encrypt(to, cluster.NewSecret([]byte(secret))))(t)
	for _, name := range []string{"age", "ssh-rsa"} {
		if got, err := Decrypt(file, []byte(all[name].private), nil); err != nil || string(got.Reveal()) != secret {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := Encrypt(nil, cluster.Secret{}); err == nil {
		t.Error("encrypted to nobody")
	}
	if _, err := Encrypt(append(to, Recipient{Kind: OpenPGP, Fingerprint: "ABCD"}), cluster.Secret{}); err == nil || !strings.Contains(err.Error(), "ABCD") {
		t.Errorf("a recipient without a key: got %v", err)
	}
}

// TestHardwareKey: age encrypts to these keys without a plugin. Only its owner needs one.
func TestHardwareKey(t *testing.T) {
	key := must(must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t).PublicKey.ECDH())(t)
	point := key.Bytes() // 4, x, y
	public := must(tag.NewClassicRecipient(append([]byte{2 + point[64]&1}, point[1:33]...)))(t).String()
	r := must(Parse(public))(t)
	if file, err := Encrypt([]Recipient{r}, cluster.NewSecret([]byte(secret))); err != nil || r.Fingerprint != public {
		t.Errorf("got %+v, %q, %v", r, file, err)
	}

	// The plugins that people have installed must open the file.
	stanzas := must(must(r.parseAgeKey())(t).Wrap(make([]byte, 16)))(t)
	if got := stanzas[0].Type; got != "p256tag" {
		t.Errorf("got a stanza of type %s, want p256tag", got)
	}
}

func TestParseAsPeopleSaveIt(t *testing.T) {
	all := people(t)
	for name, change := range map[string]func(s string) string{
		"line end":      func(s string) string { return s + "\n" },
		"Windows":       func(s string) string { return "\ufeff" + s + "\r\n" },
		"comment above": func(s string) string { return "# alice's key\n\n" + s + "\n" },
		"indented":      func(s string) string { return "\t" + s + "  \n\n" },
		"quoted":        func(s string) string { return `"` + s + `"` },
		"web page":      func(s string) string { return strings.ReplaceAll(s, " ", "\u00a0") },
	} {
		for _, kind := range []string{"age", "post-quantum", "ssh-ed25519"} {
			want := must(Parse(all[kind].public))(t)
			if got, err := Parse(change(all[kind].public)); err != nil || got.Text != want.Text {
				t.Errorf("%s, %s: got %+v, %v", kind, name, got, err)
			}
		}
	}
	x := all["age"].public
	for name, text := range map[string]string{"upper case": strings.ToUpper(x), "wrapped": x[:30] + "\n" + x[30:]} {
		if got, err := Parse(text); err != nil || got.Text != x {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
	if r := must(Parse(all["ssh-ed25519"].public))(t); r.Comment != "alice@desk" || !strings.HasPrefix(r.Fingerprint, "SHA256:") || r.Kind != SSH {
		t.Errorf("got %+v", r)
	}
}

// TestParseRefuses: the error says what is wrong, and never shows a private key.
func TestParseRefuses(t *testing.T) {
	all := people(t)
	x, line := all["age"].public, all["ssh-ed25519"].public
	ec := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)
	small := must(rsa.GenerateKey(rand.Reader, 1024))(t)
	for name, tt := range map[string]struct{ text, want string }{
		"empty":               {"", "empty"},
		"only a comment":      {"# alice\n", "empty"},
		"word":                {"alice", "no public key"},
		"cut":                 {x[:40], "age1"},
		"typo":                {x[:60] + "bb", "age1"},
		"two age keys":        {x + "\n" + x, "several keys"},
		"two ssh keys":        {line + "\n" + line, "several keys"},
		"age plugin":          {"age1yubikey1qwerty", "age-plugin-yubikey"},
		"age private":         {all["age"].private, "private key"},
		"age private, lower":  {strings.ToLower(all["age"].private), "private key"},
		"ssh private":         {all["ssh-rsa"].private, "private key"},
		"ecdsa":               {sshLine(t, ec.Public()), "ecdsa-sha2-nistp256"},
		"security key":        {"sk-ssh-ed25519@openssh.com AAAAGnNrLXNzaC1lZDI1NTE5QG9wZW5zc2guY29tAAAAIAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8gAAAABHNzaDo=", "can sign but not decrypt"},
		"small RSA":           {sshLine(t, small.Public()), "too small"},
		"PuTTY":               {"PuTTY-User-Key-File-3: ssh-ed25519", "private key"},
		"RFC 4716":            {"---- BEGIN SSH2 PUBLIC KEY ----", "ssh-keygen -i"},
		"OpenPGP message":     {"-----BEGIN PGP MESSAGE-----\n\nAAAA\n-----END PGP MESSAGE-----\n", "PGP MESSAGE"},
		"damaged OpenPGP":     {"-----BEGIN PGP PUBLIC KEY BLOCK-----\n\nmDMEAAAA\n-----END PGP PUBLIC KEY BLOCK-----\n", "damaged"},
		"cut OpenPGP":         {"-----BEGIN PGP PUBLIC KEY BLOCK-----\n\nmDMEAAAA\n", "damaged"},
		"damaged stored form": {pgpPrefix + "AAAA", "damaged"},
		"terminal codes":      {"age1\x1b[31m1qwerty", `\x1b[31m`},
		"large":               {strings.Repeat("x", MaxText+1), "larger"},
	} {
		_, err := Parse(tt.text)
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", name, err, tt.want)
			continue
		}
		for _, p := range all {
			if strings.Contains(strings.ToUpper(err.Error()), strings.ToUpper(p.private[len(p.private)/2:][:16])) {
				t.Errorf("%s: the error shows a private key: %v", name, err)
			}
		}
	}
}

func TestUsable(t *testing.T) {
	end := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	r := Recipient{Fingerprint: "ABCD", Comment: "Alice", Expires: end}
	if err := r.Usable(end.Add(-time.Second)); err != nil {
		t.Error(err)
	}
	if err := r.Usable(end); err == nil || !strings.Contains(err.Error(), "Alice") || !strings.Contains(err.Error(), "2026-03-01") {
		t.Errorf("got %v", err)
	}
	if err := (Recipient{}).Usable(end); err != nil {
		t.Error(err)
	}
}

func FuzzParse(f *testing.F) {
	for _, p := range people(f) {
		f.Add(p.public)
	}
	f.Add("-----BEGIN PGP PUBLIC KEY BLOCK-----\n\nmDMEAAAA\n-----END PGP PUBLIC KEY BLOCK-----\n")
	f.Add(pgpPrefix + "mDME")
	f.Fuzz(func(t *testing.T, text string) {
		r, err := Accept(text, time.Now())
		if err != nil {
			return
		}
		if again, err := Parse(r.Text); err != nil || again.Text != r.Text || again.Fingerprint != r.Fingerprint {
			t.Fatalf("%+v is read as %+v, %v", r, again, err)
		}
		if _, err := Encrypt([]Recipient{r}, cluster.NewSecret([]byte("x"))); err != nil {
			t.Fatalf("accepted, but nothing can be encrypted to it: %v", err)
		}
	})
}
