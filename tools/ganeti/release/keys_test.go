package release

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/tools/ganeti/ganetitest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func describeKey(key ssh.PublicKey) publicKey {
	return must(parseKey(string(ssh.MarshalAuthorizedKey(key))))
}

func makeRSAKey(seed int64) publicKey {
	modulus := new(big.Int).Lsh(big.NewInt(1), 2047)
	return describeKey(must(ssh.NewPublicKey(&rsa.PublicKey{N: modulus.Add(modulus, big.NewInt(2*seed+1)), E: 65537})))
}

func TestKnownHostsHasOnlyTypesThatLaterNodesGet(t *testing.T) {
	shared, own := makeRSAKey(1), makeRSAKey(2)
	curve := describeKey(must(ssh.NewPublicKey(must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)).Public())))
	got := listKnownHosts("c", []publicKey{shared}, map[cluster.Name]nodeKeys{
		node1: {host: []publicKey{shared, curve}},
		node2: {host: []publicKey{must(parseKey(ganetitest.MakeKey("own"))), own}},
	})
	if want := []string{"c " + shared.bare, "c " + own.bare}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func FuzzParseKey(f *testing.F) {
	key := ganetitest.MakeKey("a")
	for _, seed := range []string{key + " root@a\n", key + "\n" + key, "junk\n" + key, "cert-authority " + key, key + " \x1b[2J", key + "\r" + key, ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := parseKey(text)
		if err != nil {
			return
		}
		_, _, options, rest, err := ssh.ParseAuthorizedKey([]byte(got.line))
		if err != nil || len(options)+len(rest) > 0 || strings.ContainsAny(got.line, "\r\n\x00\x1b") || !strings.HasPrefix(got.line, got.bare) {
			t.Errorf("%q is accepted as %+v", text, got)
		}
	})
}

func TestCheckIdentity(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	plain := pem.EncodeToMemory(must(ssh.MarshalPrivateKey(key, "")))
	for _, c := range []struct {
		text []byte
		mode os.FileMode
		want string
	}{
		{plain, 0o600, ""},
		{plain, 0o644, "mode 600"},
		{[]byte(ganetitest.MakeKey("a")), 0o600, "no private SSH key"},
		{pem.EncodeToMemory(must(ssh.MarshalPrivateKeyWithPassphrase(key, "", []byte("x")))), 0o600, "ssh-add"},
	} {
		path := filepath.Join(t.TempDir(), "key")
		if os.WriteFile(path, c.text, 0o600) != nil || os.Chmod(path, c.mode) != nil {
			t.Fatal("cannot write the key")
		}
		if err := CheckIdentity(path); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("error %v, want %q", err, c.want)
		}
	}
	if CheckIdentity(t.TempDir()) == nil || CheckIdentity("") == nil {
		t.Error("a directory or an empty name is accepted")
	}
}
