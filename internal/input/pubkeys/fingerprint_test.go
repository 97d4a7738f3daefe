package pubkeys

import (
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"
)

func TestFingerprints(t *testing.T) {
	sha, md := ssh.FingerprintSHA256(edKey.Public), ssh.FingerprintLegacyMD5(edKey.Public)
	bare := strings.TrimPrefix(sha, "SHA256:")
	for _, text := range []string{
		sha, bare, bare + "=", "sha256:" + bare, " " + sha + "\r\n", `"` + sha + `",`, "256 " + sha + " a@desk (ED25519)", "- " + sha + " (ssh-ed25519) a@desk",
		md, "MD5:" + md, strings.ToUpper(md), strings.ReplaceAll(md, ":", ""), "256 MD5:" + md + " a@desk (ED25519)",
	} {
		if f, ok := ParseFingerprint(text); !ok || !f.Matches(edKey.Public.Marshal()) || f.Matches(rsaKey.Public.Marshal()) {
			t.Errorf("%q: %q, %t", text, f, ok)
		}
	}
	for _, text := range []string{"", "all", "a.pub", sha[:30], md[3:], sha + " " + md, sha + "," + sha, rsaKey.String() + " " + sha} {
		if f, ok := ParseFingerprint(text); ok {
			t.Errorf("%q is read as %s", text, f)
		}
	}
}
