package pubkeys

import (
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"
)

// readKey reads a file that ssh-keygen of OpenSSH 9.2 has made.
func readKey(t *testing.T, name string) (ssh.PublicKey, string) {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name + ".pub")
	if err != nil {
		t.Fatal(err)
	}
	key, _, _, err := ParseAuthorizedKey(string(text))
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return key, string(text)
}

func TestDSALine(t *testing.T) {
	const want = "SHA256:BiyArcQO8aZuarVPWXQZvR6R4AB08ldGmjpykRzXvnY" // by ssh-keygen -l
	_, line := readKey(t, "dsa")
	key, comment, options, err := ParseAuthorizedKey(`command="a b",no-pty ` + line)
	if err != nil || comment != "test" || !slices.Equal(options, []string{`command="a b"`, "no-pty"}) {
		t.Fatalf("got %q, %q, %v; want the comment and two options", comment, options, err)
	}
	if got := ssh.FingerprintSHA256(key); got != want {
		t.Errorf("got the fingerprint %s, want %s", got, want)
	}
	if key.Verify(nil, &ssh.Signature{Format: key.Type()}) == nil {
		t.Error("the key has verified a signature, want an error")
	}

	for _, bad := range []string{"", "# " + line, line[:200], line[len("ssh-dss "):], strings.Replace(line, "ssh-dss", "ssh-rsa", 1)} {
		if _, _, _, err := ParseAuthorizedKey(bad); err == nil {
			t.Errorf("%.30q is accepted, want an error", bad)
		}
	}
}

func TestCertificatesWithDSA(t *testing.T) {
	for name, signer := range map[string]string{"dsa": "ed25519", "ed25519": "dsa"} {
		certificate, _ := readKey(t, name+"-cert")
		wantKey, _ := readKey(t, name)
		wantAuthority, _ := readKey(t, signer)
		key, authority, ok := SplitCertificate(certificate)
		if !ok || !slices.Equal(key.Marshal(), wantKey.Marshal()) || !slices.Equal(authority.Marshal(), wantAuthority.Marshal()) {
			t.Errorf("got %v, signed by %v; want %s, signed by %s", key, authority, name, signer)
		}

		for _, blob := range [][]byte{certificate.Marshal(), wantKey.Marshal()} {
			for n := range blob {
				if _, err := ParseWireKey(blob[:n]); err == nil {
					t.Fatalf("%s: %d of %d bytes are accepted, want an error", name, n, len(blob))
				}
			}
		}
	}
}
