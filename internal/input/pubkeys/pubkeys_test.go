package pubkeys

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"io/fs"
	"math/big"
	"os"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"
	"pgregory.net/rapid"

	_ "rolekey/tests/harness/seeded"
)

//testsum:norace the package starts no goroutines

const ageKey = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var (
	edPrivate = ed25519.NewKeyFromSeed(make([]byte, 32))
	edKey     = Key{Public: must(ssh.NewPublicKey(edPrivate.Public()))}
	// rsaKey has no slash in its base64, so as a path its name is too long.
	rsaKey  = Key{Public: must(ssh.NewPublicKey(&rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(1), 4095, 1), E: 65537}))}
	ecKey   = Key{Public: must(ssh.NewPublicKey(&must(ecdsa.GenerateKey(elliptic.P521(), rand.Reader)).PublicKey))}
	skKey   = Key{Public: must(ssh.ParsePublicKey(ssh.Marshal(struct{ Type, Key, App string }{ssh.KeyAlgoSKED25519, strings.Repeat("k", 32), "ssh:"})))}
	samples = []Key{edKey, rsaKey, ecKey, skKey}
)

func encodeBlob(k Key) string { return strings.Fields(k.String())[1] }

func foldText(text string, width int, with string) string {
	if len(text) <= width {
		return text
	}
	return text[:width] + with + foldText(text[width:], width, with)
}

func formatRFC4716(k Key, comment string) string {
	return rfc4716Begin + "\nSubject: a\\\nb\nComment: \"" + comment + "\"\n" + foldText(encodeBlob(k), 64, "\n") + "\n" + rfc4716End
}

// drawText returns a key in one of the forms that people have.
func drawText(t *rapid.T, k Key, comment string) string {
	return rapid.SampledFrom([]string{
		k.String() + " " + comment, k.String(), encodeBlob(k), `"` + k.String() + `",`, "'" + k.String() + " " + comment + "'",
		strings.Replace(k.String(), " ", "\t", 1), strings.Replace(k.String(), " ", "\u00a0\u200b", 1),
		strings.Replace(k.String(), "ssh-rsa", "rsa-sha2-512", 1), `from="a b",no-pty ` + k.String(), formatRFC4716(k, comment),
	}).Draw(t, "form")
}

var comments = rapid.StringMatching(`[a-zA-Z][a-zA-Z0-9@. :-]{0,20}[a-zA-Z]`)

func TestEveryKeyIsRead(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.SliceOfN(rapid.SampledFrom(samples), 1, 4).Draw(t, "keys")
		text := rapid.SampledFrom([]string{"", "\ufeff", "# keys\n\n"}).Draw(t, "start")
		for _, k := range want {
			text += drawText(t, k, comments.Draw(t, "comment")) + "\n"
		}
		text = strings.ReplaceAll(text, "\n", rapid.SampledFrom([]string{"\n", "\r\n", "\r", " \t\n", "\n  ", "\n\n"}).Draw(t, "line end"))
		got, err := Parse([]byte(text))
		if err != nil || len(got) != len(want) {
			t.Fatalf("%d keys, %v", len(got), err)
		}
		for i := range got {
			if got[i].String() != want[i].String() {
				t.Fatalf("key %d is %s", i, got[i])
			}
		}
	})
}

func TestSecondKeyIsNoComment(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		keys := rapid.SampledFrom(samples)
		parts := []string{
			drawText(t, keys.Draw(t, "first"), comments.Draw(t, "comment")),
			rapid.SampledFrom([]string{drawText(t, keys.Draw(t, "second"), "b"), ageKey, "-----BEGIN PGP PUBLIC KEY BLOCK-----"}).Draw(t, "other"),
		}
		text := strings.Join(rapid.Permutation(parts).Draw(t, "order"), rapid.SampledFrom([]string{"", " ", ",", ";", `\n`, " # ", "\u2028", "\v"}).Draw(t, "between"))
		if got, err := Parse([]byte(text)); err == nil {
			t.Fatalf("%d keys in %q", len(got), text)
		}
	})
}

func TestCommentsAndOptions(t *testing.T) {
	got := must(Parse([]byte("# mine\nno-pty,from=\"a,b\" " + edKey.String() + " my private key, AAAA\n" + formatRFC4716(rsaKey, "rsa-key: 2026"))))
	if k := got[0]; k.Line != 2 || k.Comment != "my private key, AAAA" || strings.Join(k.Options, " ") != `no-pty from="a,b"` {
		t.Errorf("%#v", k)
	}
	if k := got[1]; k.Line != 3 || k.Comment != "rsa-key: 2026" {
		t.Errorf("%#v", k)
	}
}

func TestCauses(t *testing.T) {
	cert := &ssh.Certificate{Key: edKey.Public, CertType: ssh.UserCert, ValidPrincipals: []string{"root"}}
	if err := cert.SignCert(rand.Reader, must(ssh.NewSignerFromKey(edPrivate))); err != nil {
		t.Fatal(err)
	}
	private := string(pem.EncodeToMemory(must(ssh.MarshalPrivateKey(edPrivate, ""))))
	format := func(name string) string {
		return name + " " + base64.StdEncoding.EncodeToString(ssh.Marshal(struct{ Type, Key string }{name, strings.Repeat("k", 1344)}))
	}
	for name, c := range map[string]struct {
		text string
		want error
		says string
	}{
		"empty":                 {"# none\n", ErrEmpty, ""},
		"two lines":             {edKey.String() + "\n" + rsaKey.String(), ErrSeveral, "give one"},
		"glued to a comment":    {edKey.String() + " a@desk" + rsaKey.String(), ErrSeveral, "line 1: "},
		"glued to a key":        {edKey.String() + rsaKey.String(), ErrSeveral, ""},
		"glued to an age key":   {edKey.String() + " a@desk" + ageKey, ErrSeveral, ""},
		"glued to a block":      {formatRFC4716(edKey, "a") + rsaKey.String(), ErrSeveral, ""},
		"before an unsupported": {edKey.String() + " a" + format("ssh-mldsa-44"), ErrSeveral, ""},
		"folded":                {"\n" + foldText(rsaKey.String(), 72, "\n") + " a@desk", ErrFolded, "line 2: "},
		"folded at blanks":      {strings.Replace(edKey.String(), " ", "\n", 1), ErrFolded, ""},
		"folded and joined":     {foldText(rsaKey.String(), 72, " "), ErrFolded, ""},
		"cut off":               {rsaKey.String()[:200], ErrNoKey, "cut off"},
		"block without an end":  {strings.TrimSuffix(formatRFC4716(edKey, "a"), rfc4716End), ErrNoKey, "is missing"},
		"type is glued":         {strings.Replace(edKey.String(), " ", "", 1), ErrNoKey, ""},
		"private":               {private, ErrPrivate, ""},
		"private, no header":    {private[strings.Index(private, "\n"):200], ErrPrivate, ""},
		"public and private":    {edKey.String() + "\n" + private, ErrPrivate, ""},
		"PuTTY's private":       {"PuTTY-User-Key-File-3: ssh-ed25519\n", ErrPrivate, ""},
		"certificate":           {string(ssh.MarshalAuthorizedKey(cert)), ErrCertificate, ""},
		"certificate in block":  {formatRFC4716(Key{Public: cert}, "a"), ErrCertificate, ""},
		"ML-DSA":                {format("ssh-mldsa44-ed25519@openssh.com") + " a", ErrUnsupported, "unsupported type ssh-mldsa44-ed25519@openssh.com"},
		"ML-DSA certificate":    {format("ssh-mldsa44-ed25519-cert-v01@openssh.com"), ErrCertificate, ""},
		"Ed448":                 {format("ssh-ed448"), ErrUnsupported, "ssh-ed448"},
		"fingerprint":           {ssh.FingerprintSHA256(edKey.Public), ErrNoKey, "only a fingerprint"},
		"age":                   {ageKey, ErrNoKey, "age key"},
		"OpenSSL":               {"-----BEGIN PUBLIC KEY-----\n", ErrNoKey, "ssh-keygen -i"},
	} {
		if _, err := ParseOne([]byte(c.text)); !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLoad(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"a.pub", "ssh-key-1.pub", "ssh-key", "age1.txt", "my keys", ageKey, ageKey + ".txt", "@b"} {
		if err := os.WriteFile(name, []byte("in "+name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for arg, want := range map[string]string{
		"a.pub": "in a.pub", "@a.pub": "in a.pub", "ssh-key-1.pub": "in ssh-key-1.pub", "ssh-key": "in ssh-key", "age1.txt": "in age1.txt",
		"my keys": "in my keys", "./@b": "in @b", "-": "piped", "@-": "piped", ageKey + ".txt": "in " + ageKey + ".txt", "./" + ageKey: "in " + ageKey,
		ageKey: ageKey, rsaKey.String(): rsaKey.String(), edKey.String() + " a.pub": edKey.String() + " a.pub", "age1cut": "age1cut",
		"AGE-SECRET-KEY-1QQQ": "AGE-SECRET-KEY-1QQQ",
	} {
		if got, err := Load(arg, strings.NewReader("piped"), 100); err != nil || string(got.Data) != want {
			t.Errorf("%s: %q, %v", arg, got.Data, err)
		}
	}
	for arg, named := range map[string]bool{"b.pub": true, "/no/key": true, "ssh-key-2.pub": true, "hunter2": false} {
		if _, err := Load(arg, nil, 100); !errors.Is(err, fs.ErrNotExist) || strings.Contains(err.Error(), arg) != named {
			t.Errorf("%s: %v", arg, err)
		}
	}
	for _, arg := range []string{"", " ", "@", ".", "a.pub"} {
		if _, err := Load(arg, nil, 3); err == nil {
			t.Errorf("%q is accepted", arg)
		}
	}
}

// FuzzParse checks that what is read can be printed and read again, and that no comment hides
// a key.
func FuzzParse(f *testing.F) {
	for _, k := range samples {
		f.Add([]byte("no-pty " + k.String() + " a@desk\n" + formatRFC4716(k, "b")))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		keys, err := Parse(text)
		if (err == nil) == (len(keys) == 0) {
			t.Fatalf("%d keys, %v", len(keys), err)
		}
		for _, k := range keys {
			again, err := ParseOne([]byte(k.String()))
			if err != nil || !bytes.Equal(again.Public.Marshal(), k.Public.Marshal()) {
				t.Fatalf("%s: %v", k, err)
			}
			if _, err := Parse([]byte(k.Comment)); err == nil {
				t.Fatalf("the comment is a key: %q", k.Comment)
			}
		}
	})
}
