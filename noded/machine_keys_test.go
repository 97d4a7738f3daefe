package noded

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"syscall"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// makeKeyFile returns the text of a private key; nil makes one whose signatures differ each time.
func makeKeyFile(t *testing.T, key crypto.PrivateKey, passphrase string) []byte {
	t.Helper()
	var err error
	if key == nil {
		if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
			t.Fatal(err)
		}
	}
	block, err := ssh.MarshalPrivateKey(key, "")
	if passphrase != "" {
		block, err = ssh.MarshalPrivateKeyWithPassphrase(key, "", []byte(passphrase))
	}
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(block)
}

func proveFile(t *testing.T, p *keyProver, home string, create func(path string) error) rpc.MachineKeysReply {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Join(home, ".ssh"), 0o700), create(filepath.Join(home, ".ssh/id_rsa"))); err != nil {
		t.Fatal(err)
	}
	reply, err := p.proveKeys(t.Context(), home)
	if err != nil {
		t.Fatal(err)
	}
	return reply
}

func writeKeyFile(text []byte) func(string) error {
	return func(path string) error { return os.WriteFile(path, text, 0o600) }
}

func TestOnlyKeysThatCanSignAreProved(t *testing.T) {
	t.Parallel()
	rsaKey, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	key, id, node := makeKeyFile(t, nil, ""), cluster.NewUUID(), cluster.NewUUID()
	link := func(target string) func(string) error {
		return func(path string) error { return os.Symlink(target, path) }
	}
	for name, c := range map[string]struct {
		create func(path string) error
		keys   int
	}{
		"ECDSA":           {writeKeyFile(key), 1},
		"RSA":             {writeKeyFile(makeKeyFile(t, rsaKey, "")), 1},
		"a link to a key": {func(p string) error { return errors.Join(writeKeyFile(key)(p+".real"), link("id_rsa.real")(p)) }, 1},
		"a passphrase":    {writeKeyFile(makeKeyFile(t, nil, "secret")), 0},
		"an empty file":   {writeKeyFile(nil), 0},
		"a dangling link": {link("missing"), 0},
		"a loop":          {link("id_rsa"), 0},
		"a device":        {link("/dev/zero"), 0},
		"a folder":        {func(p string) error { return os.Mkdir(p, 0o700) }, 0},
		"a pipe":          {func(p string) error { return syscall.Mkfifo(p, 0o600) }, 0},
	} {
		reply := proveFile(t, newKeyProver(id, node), t.TempDir(), c.create)
		if len(reply.Keys) != c.keys || reply.Problem != "" {
			t.Errorf("%s: %+v", name, reply)
		}
		for _, k := range reply.Keys {
			if !sshkeys.VerifyMachineKeyClaim(k.Key, sshkeys.FormatMachineKeyClaim(id, node), k.Signature) {
				t.Errorf("%s: the signature is not valid", name)
			}
		}
	}
	// An error is not the same as no key.
	if reply := proveFile(t, newKeyProver(id, node), t.TempDir(), link(string(bytes.Repeat([]byte("a"), 300)))); reply.Problem == "" {
		t.Errorf("a file that cannot be read: %+v", reply)
	}
}

func TestKeySignsAgainOnlyAfterChange(t *testing.T) {
	t.Parallel()
	p, home, key := newKeyProver(cluster.NewUUID(), cluster.NewUUID()), t.TempDir(), makeKeyFile(t, nil, "")
	first := proveFile(t, p, home, writeKeyFile(key)).Keys[0]
	if again := proveFile(t, p, home, writeKeyFile(key)).Keys[0]; !bytes.Equal(again.Signature, first.Signature) {
		t.Error("the same key has signed twice")
	}
	if next := proveFile(t, p, home, writeKeyFile(makeKeyFile(t, nil, ""))).Keys[0]; next.Key.Equal(first.Key) {
		t.Error("the new key is not reported")
	}
	if reply := proveFile(t, p, home, os.Remove); len(reply.Keys) > 0 {
		t.Errorf("after the deletion: %+v", reply)
	}
}

func TestKeyThatCannotSignIsAProblem(t *testing.T) {
	t.Parallel()
	encode := func(kind string, headers map[string]string) []byte {
		return pem.EncodeToMemory(&pem.Block{Type: kind, Headers: headers, Bytes: []byte("secret")})
	}
	encodeUnknown := func(cipher string) []byte {
		header := ssh.Marshal(struct {
			Cipher, KDF, Options string
			Keys                 uint32
			Public, Private      string
		}{Cipher: cipher, Keys: 1})
		return pem.EncodeToMemory(&pem.Block{Type: "OPENSSH PRIVATE KEY", Bytes: append([]byte("openssh-key-v1\x00"), header...)})
	}
	for name, c := range map[string]struct {
		file string
		text []byte
		want bool
	}{
		"half a key":                   {"id_ecdsa", makeKeyFile(t, nil, "")[:200], true},
		"a blank line":                 {"id_ecdsa", []byte("\n"), false},
		"DSA":                          {"id_dsa", encode("DSA PRIVATE KEY", nil), true},
		"DSA with a passphrase":        {"id_dsa", encode("DSA PRIVATE KEY", map[string]string{"Proc-Type": "4,ENCRYPTED"}), false},
		"PKCS #8 with a passphrase":    {"id_rsa", encode("ENCRYPTED PRIVATE KEY", nil), false},
		"a new type":                   {"id_mldsa44_ed25519", encodeUnknown("none"), true},
		"a new type with a passphrase": {"id_mldsa44_ed25519", encodeUnknown("aes256-ctr"), false},
	} {
		p, home := newKeyProver(cluster.NewUUID(), cluster.NewUUID()), t.TempDir()
		for range 2 { // the second answer comes from the cache
			reply := proveFile(t, p, home, func(string) error { return writeKeyFile(c.text)(filepath.Join(home, ".ssh", c.file)) })
			if len(reply.Keys) > 0 || (reply.Problem != "") != c.want {
				t.Errorf("%s: got %+v; want no key, and a problem: %t", name, reply, c.want)
			}
		}
	}
}

func TestKeysOfBothHomesAreProved(t *testing.T) {
	t.Parallel()
	p, shared, root := newKeyProver(cluster.NewUUID(), cluster.NewUUID()), t.TempDir(), t.TempDir()
	ofShared := proveFile(t, p, shared, writeKeyFile(makeKeyFile(t, nil, ""))).Keys[0]
	ofRoot := proveFile(t, p, root, writeKeyFile(makeKeyFile(t, nil, ""))).Keys[0]

	// The signatures differ each time, so equal ones show that files with one name do not share a cache entry.
	got, err := p.proveKeys(t.Context(), shared, root, filepath.Join(root, "missing"))
	if want := (rpc.MachineKeysReply{Keys: []rpc.MachineKey{ofShared, ofRoot}}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}
