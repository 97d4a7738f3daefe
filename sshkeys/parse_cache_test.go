package sshkeys

import (
	"crypto/rsa"
	"encoding/pem"
	"runtime"
	"testing"
	"weak"

	"golang.org/x/crypto/ssh"
)

// findRSAKey returns the address of the parsed key behind a signer.
func findRSAKey(s ssh.Signer) *rsa.PublicKey {
	return s.PublicKey().(ssh.CryptoPublicKey).CryptoPublicKey().(*rsa.PublicKey)
}

// readOnlyKey returns the signer of the one key in a folder.
func readOnlyKey(t *testing.T, d KeyDir) ssh.Signer {
	t.Helper()
	list, err := d.Held()
	if err != nil || len(list) != 1 {
		t.Fatalf("%d keys: %v", len(list), err)
	}
	return list[0].Signer
}

// TestParseCache uses one key for all cases, because generating it takes seconds.
func TestParseCache(t *testing.T) {
	text, _ := made(t, "rsa", 3072)
	newKeyDir := func(t *testing.T) KeyDir {
		d := KeyDir{Path: t.TempDir()}
		writeFile(t, d.PrivateFile(), string(text.Reveal()))
		return d
	}

	t.Run("a key in use is parsed once", func(t *testing.T) {
		d := newKeyDir(t)
		first := readOnlyKey(t, d)
		runtime.GC()
		if again := readOnlyKey(t, d); findRSAKey(again) != findRSAKey(first) {
			t.Error("the unchanged file was parsed again")
		}
	})

	t.Run("damage to its file is found", func(t *testing.T) {
		d := newKeyDir(t)
		defer runtime.KeepAlive(readOnlyKey(t, d))
		block, _ := pem.Decode(text.Reveal())
		block.Bytes[len(block.Bytes)/2] ^= 1 // in the private exponent, so the public half is the same
		writeFile(t, d.PrivateFile(), string(pem.EncodeToMemory(block)))
		if list, err := d.Held(); len(list) != 0 || err != nil {
			t.Errorf("%d keys: %v", len(list), err)
		}
	})

	t.Run("a key without a signer is released", func(t *testing.T) {
		parsed := weak.Make(findRSAKey(readOnlyKey(t, newKeyDir(t))))
		runtime.GC()
		if parsed.Value() != nil {
			t.Error("the key is still reachable")
		}
	})
}
