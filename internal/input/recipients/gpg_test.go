package recipients

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/recipients/keytest"
)

type gpg struct{ keytest.GPG }

func newGPG(t *testing.T) gpg { return gpg{keytest.NewGPG(t)} }

func (g gpg) run(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	return string(g.Run([]byte(stdin), args...))
}

func (g gpg) fingerprint(t *testing.T, name string) string {
	t.Helper()
	_, rest, _ := strings.Cut(g.run(t, "", "--list-keys", "--with-colons", name), "\nfpr:")
	fingerprint, _, _ := strings.Cut(strings.TrimLeft(rest, ":"), ":")
	return fingerprint
}

// opens lets gpg decrypt a file for the key.
func (g gpg) opens(t *testing.T, r Recipient) {
	t.Helper()
	file := must(Encrypt([]Recipient{r}, cluster.NewSecret([]byte(secret))))(t)
	if got := g.run(t, string(file), "--decrypt"); got != secret {
		t.Errorf("gpg decrypts %q", got)
	}
}

// TestGPG: gpg decrypts what is encrypted to its keys, in every form in which it exports
// them.
func TestGPG(t *testing.T) {
	g := newGPG(t)
	g.run(t, "", "--quick-generate-key", "Alice <alice@example.org>", "future-default", "default", "never")
	g.run(t, "", "--quick-add-uid", "alice@example.org", "Alice in Paris <alice@example.com>")
	g.run(t, "", "--quick-generate-key", "Bob <bob@example.org>", "rsa2048", "default", "1y")
	g.run(t, "", "--quick-add-key", g.fingerprint(t, "bob"), "rsa2048", "encrypt", "6m")
	for name, expires := range map[string]bool{"alice@example.org": false, "bob@example.org": true} {
		armored := g.run(t, "", "--export", "--armor", name)
		r := must(Parse(armored))(t)
		if r.Kind != OpenPGP || r.Expires.IsZero() == expires || r.Fingerprint != g.fingerprint(t, name) {
			t.Errorf("got %+v", r)
		}
		for form, text := range map[string]string{
			"binary": g.run(t, "", "--export", name), "stored": r.Text,
			"Windows": strings.ReplaceAll(armored, "\n", "\r\n"), "indented": strings.ReplaceAll(armored, "\n", "\n  "),
		} {
			if again, err := Parse(text); err != nil || again != r {
				t.Errorf("%s: got %+v, %v; want %+v", form, again, err, r)
			}
		}
		g.opens(t, r)
	}
	if r := must(Parse(g.run(t, "", "--export", "bob")))(t); r.Usable(time.Now()) != nil || r.Usable(time.Now().AddDate(0, 7, 0)) == nil {
		t.Errorf("the key for encryption expires after six months, not on %s", r.Expires)
	}
}

func TestGPGRefused(t *testing.T) {
	g := newGPG(t)
	for _, name := range []string{"signs", "revoked", "other"} {
		usage := "default"
		if name == "signs" {
			usage = "sign"
		}
		g.run(t, "", "--quick-generate-key", name, "future-default", usage, "never")
	}
	revoked := g.fingerprint(t, "revoked")
	certificate := string(must(os.ReadFile(filepath.Join(g.Home, "openpgp-revocs.d", revoked+".rev")))(t))
	g.run(t, strings.Replace(certificate, ":-----BEGIN", "-----BEGIN", 1), "--import")
	for want, args := range map[string][]string{
		"nothing can be encrypted": {"--export", "signs"},
		revoked + " was revoked":   {"--export", "--armor", "revoked"},
		"several keys":             {"--export", "--armor"},
		"private key":              {"--export-secret-keys", "other"},
		"this is a private key":    {"--export-secret-keys", "--armor", "other"},
	} {
		if r, err := Parse(g.run(t, "", args...)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %+v, %v, want %q", args, r, err, want)
		}
	}
}
