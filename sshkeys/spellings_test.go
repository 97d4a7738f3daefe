package sshkeys

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/tests/harness/suite"
)

// spell returns a key with another name before the blob, and with changes in the blob's fields.
func spell(kind string, k cluster.SSHKey, changes map[int]func([]byte) []byte) string {
	var blob []byte
	var value cryptobyte.String
	for i, rest := 0, cryptobyte.String(k.Blob); readString(&rest, &value); i++ {
		if change := changes[i]; change != nil {
			value = change(bytes.Clone(value))
		}
		blob = appendField(blob, value)
	}
	return kind + " " + base64.StdEncoding.EncodeToString(blob)
}

type changes = map[int]func([]byte) []byte

func replaceBy(text string) func([]byte) []byte { return func([]byte) []byte { return []byte(text) } }

func endWithNUL(b []byte) []byte { return append(b, 0) }

// padTo returns a change that gives a number leading zeros.
func padTo(size int) func([]byte) []byte {
	return func(b []byte) []byte { return append(make([]byte, size-len(b)), b...) }
}

// spellKey returns ways to write a key of any type, and attempts that fail.
func spellKey(k cluster.SSHKey) map[string]string {
	list := map[string]string{
		"usual":               spell(k.Type, k, nil),
		"NUL after the type":  spell(k.Type, k, changes{0: endWithNUL}),
		"two NULs":            spell(k.Type, k, changes{0: replaceBy(k.Type + "\x00\x00")}),
		"NUL in second field": spell(k.Type, k, changes{1: endWithNUL}),
		"upper case":          spell(strings.ToUpper(k.Type), k, nil),
		"trailing byte":       k.Type + " " + base64.StdEncoding.EncodeToString(endWithNUL(bytes.Clone(k.Blob))),
		"extra padding":       spell(k.Type, k, nil) + "=",
		"no padding":          strings.TrimRight(spell(k.Type, k, nil), "="),
	}
	for _, name := range []string{"rsa-sha2-256", "rsa-sha2-512", "RSA", "eD25519", "ECDSA", "ecdsa-sha2-nistp384"} {
		list[name+" before the blob"] = spell(name, k, nil)
		list[name+" in the blob"] = spell(k.Type, k, changes{0: replaceBy(name)})
	}
	if k.Type == ssh.KeyAlgoRSA {
		list["zeros before e"] = spell(k.Type, k, changes{1: padTo(4)})
		list["most zeros"] = spell("rsa-sha2-512", k, changes{0: replaceBy("rsa\x00"), 1: padTo(2049), 2: padTo(2049)})
		list["negative n"] = spell(k.Type, k, changes{2: func(b []byte) []byte { return b[1:] }})
	}
	return list
}

// spellLine returns ways to put a key into a line, and attempts that fail.
func spellLine(k cluster.SSHKey, now time.Time) map[string]string {
	kind, encoded := k.Type, keyBase64(k)
	text := kind + " " + encoded
	expiry := func(d time.Duration, layout string) string {
		return `expiry-time="` + now.Add(d).UTC().Format(layout) + `"`
	}
	const day = 24 * time.Hour
	return map[string]string{
		"blanks":           " \t" + kind + "\t \t" + encoded + "\tc",
		"CR, then text":    text + "\rjunk",
		"CRLF":             text + "\r",
		"CR before":        "\r" + text,
		"CR between":       kind + "\r" + encoded,
		"CR in the blob":   kind + " " + encoded[:8] + "\r" + encoded[8:],
		"VT and FF":        kind + " \v" + encoded[:9] + "\f\v" + encoded[9:] + "\f",
		"long blob":        kind + " " + encoded[:9] + strings.Repeat("\v", 100_000) + encoded[9:],
		"long line":        strings.Repeat(" ", 100_000) + text + " " + strings.Repeat("c", 100_000),
		"NUL after":        text + "\x00junk",
		"NUL before":       "\x00" + text,
		"comment":          " #" + text,
		"disabled":         DisabledPrefix + text,
		"quotes":           `command="echo \"a b\" #",environment="A=b c" ` + text,
		"key in an option": `command="` + text + `"`,
		"open quote":       `command="a ` + text,
		"commas":           `,pty,,RESTRICT, ` + text,
		"expired":          expiry(-day, "20060102150405Z") + " " + text,
		"expired, day":     expiry(-3*day, "20060102") + " " + text,
		"expired, minute":  expiry(-day, "200601021504utc") + " " + text,
		"not expired":      expiry(3*day, "20060102") + " " + text,
		"first expired":    strings.ToUpper(expiry(-day, "20060102150405z")) + "," + expiry(day, "20060102150405Z") + " " + text,
		"second expired":   expiry(day, "20060102150405Z") + "," + expiry(-day, "20060102150405z") + " " + text,
		"expiry in text":   `command="x,expiry-time=\"20200101\"" ` + text,
	}
}

func reportsKey(content string, k cluster.SSHKey, now time.Time) bool {
	return slices.ContainsFunc(Owner{Cluster: ourID}.ListForeignKeys([]byte(content), nil), func(f ForeignKey) bool { return f.Key.Equal(k) && !f.HasExpired(now) })
}

func mustSigner[K crypto.Signer](key K, err error) ssh.Signer {
	if err != nil {
		panic(err)
	}
	signer, err := ssh.NewSignerFromSigner(key)
	if err != nil {
		panic(err)
	}
	return signer
}

// TestSpellingsAgainstSSHD: a key is reported exactly if a real sshd lets it in. Versions of sshd differ
// in the short names that they read within a blob, so these may be reported in vain.
func TestSpellingsAgainstSSHD(t *testing.T) {
	suite.Require(t, suite.Slow)
	n, now := startNode(t), time.Now()
	mkdir(t, filepath.Dir(n.authKey.Path), 0o700)
	ed, _ := newSigner(t)
	for _, signer := range []ssh.Signer{ed, mustSigner(rsa.GenerateKey(rand.Reader, 2048)), mustSigner(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))} {
		key := KeyOf(signer.PublicKey())
		lines := spellKey(key)
		if key.Type == ssh.KeyAlgoED25519 {
			maps.Copy(lines, spellLine(key, now))
		}
		refused := ""
		for name, l := range lines {
			if !reportsKey(l+"\n", key, now) {
				refused += l + "\n"
				continue
			}
			writeFile(t, n.authKey.Path, l+"\n")
			short := slices.Contains([]string{"RSA in the blob", "eD25519 in the blob", "most zeros"}, name)
			if err := tryKey(t, n, signer, "127.77.0.9"); err != nil && !short {
				t.Errorf("%s, %s: reported, but sshd says %v", key.Type, name, err)
			}
		}
		writeFile(t, n.authKey.Path, refused)
		if tryKey(t, n, signer, "127.77.0.9") == nil {
			t.Errorf("%s: sshd accepts one of these lines, which are not reported:\n%.300q", key.Type, strings.Split(refused, "\n"))
		}
	}
}

// TestAuthorityAgainstSSHD: a key in a line with cert-authority lets its owner in, and is reported.
func TestAuthorityAgainstSSHD(t *testing.T) {
	n := startNode(t)
	mkdir(t, filepath.Dir(n.authKey.Path), 0o700)
	signer, key := newSigner(t)
	cert := &ssh.Certificate{Key: signer.PublicKey(), CertType: ssh.UserCert, ValidPrincipals: []string{n.account.Name}, ValidBefore: ssh.CertTimeInfinity}
	if err := cert.SignCert(rand.Reader, signer); err != nil {
		t.Fatal(err)
	}
	certified, err := ssh.NewCertSigner(cert, signer)
	if err != nil {
		t.Fatal(err)
	}
	text := "Cert-Authority " + spell(key.Type, key, changes{0: endWithNUL}) + "\n"
	writeFile(t, n.authKey.Path, text)
	found := Owner{Cluster: ourID}.ListForeignKeys([]byte(text), nil)
	if err := tryKey(t, n, certified, "127.77.0.9"); err != nil || len(found) != 1 || !found[0].Key.Equal(key) || found[0].Refuses {
		t.Errorf("sshd says %v; found %+v", err, found)
	}
}

// TestSpellingsOfSecurityKeys: no test can log in with such a key, so ssh-keygen says what OpenSSH reads.
func TestSpellingsOfSecurityKeys(t *testing.T) {
	keygen, err := exec.LookPath("ssh-keygen")
	if err != nil {
		suite.ReportMissing(t, "%v", err)
	}
	point := KeyOf(mustSigner(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)).PublicKey())
	for kind, k := range map[string]cluster.SSHKey{ssh.KeyAlgoSKED25519: fixedKey(1), ssh.KeyAlgoSKECDSA256: point} {
		key := cluster.SSHKey{Type: kind, Blob: appendField(append(appendField(nil, []byte(kind)), k.Blob[4+len(k.Type):]...), []byte("ssh:"))}
		const web = "webauthn-sk-ecdsa-sha2-nistp256@openssh.com"
		for _, l := range []string{
			spell(kind, key, nil), spell(web, key, nil), spell(kind, key, changes{0: replaceBy(web)}), spell(kind, key, changes{len(blobFields[kind]): endWithNUL}),
			spell(kind, key, changes{0: replaceBy("ED25519-SK")}), spell(kind, key, changes{0: replaceBy("ECDSA-SK")}),
		} {
			cmd := exec.CommandContext(t.Context(), keygen, "-l", "-f", "-")
			cmd.Stdin = strings.NewReader(l + "\n")
			out, _ := cmd.Output() // it fails for a line without a key
			if strings.Contains(string(out), Fingerprint(key)) && !reportsKey(l, key, time.Now()) {
				t.Errorf("%s is not reported", l)
			}
		}
	}
}

func TestExpiryInLocalTime(t *testing.T) {
	zone, err := ZoneOf("CET-1CEST,M3.5.0,M10.5.0/3")
	if err != nil {
		t.Fatal(err)
	}
	for value, want := range map[string]string{
		"203001011200": "2030-01-01 11:00", "203007011200": "2030-07-01 11:00", "203007011200Z": "2030-07-01 12:00",
		"2030 7 1": "0001-01-01 00:00", "2030": "0001-01-01 00:00", "": "0001-01-01 00:00",
	} {
		found := Owner{Cluster: ourID}.ListForeignKeys([]byte(`expiry-time="`+value+`" `+foreignC), zone)
		if got := found[0].Expires.UTC().Format("2006-01-02 15:04"); got != want {
			t.Errorf("%q: %s, want %s", value, got, want)
		}
	}
}

// FuzzCanonicalKey: two encodings that x/crypto reads as the same key have the same canonical one.
func FuzzCanonicalKey(f *testing.F) {
	f.Add(fixedKey(1).Blob)
	f.Add(appendField(appendField(appendField(nil, []byte("ssh-rsa")), []byte{0, 0, 1, 0, 1}), []byte{0, 0, 0x80, 1}))
	f.Fuzz(func(t *testing.T, blob []byte) {
		pub, err := ssh.ParsePublicKey(blob)
		got := canonicalizeKey(blob)
		if err != nil {
			return
		}
		if _, err := ParsePersonKey(KeyOf(pub)); err == nil && !canonicalizeKey(pub.Marshal()).Equal(got) {
			t.Errorf("%x becomes %x, want %x", blob, got.Blob, pub.Marshal())
		}
	})
}
