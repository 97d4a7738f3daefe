package report

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/rpc"
)

// Limits of the search for private keys.
const (
	searchFiles = 4000
	searchSize  = 64 << 10
	searchDepth = 3
	maxCopies   = 64
)

// KeyCopies searches the folders where root usually keeps private keys for the private
// halves of keys. It skips the folder except, where this node keeps its own key. cut
// lists the folders with too many files, which it searched only in part.
func KeyCopies(at paths.Layout, home, except string, keys []cluster.SSHKey) (out []rpc.KeyCopy, cut []string) {
	out = []rpc.KeyCopy{}
	if len(keys) == 0 {
		return out, nil
	}
	seen := map[string]bool{}
	buf := make([]byte, searchSize)
	for _, dir := range keyPlaces(at, home) {
		left := searchFiles
		walk(dir, searchDepth, &left, func(path string) {
			if seen[path] || filepath.Dir(path) == except || len(out) == maxCopies {
				return
			}
			seen[path] = true
			if k, ok := findKeyIn(path, buf, keys); ok {
				out = append(out, rpc.KeyCopy{Path: path, Key: k})
			}
		})
		if left < 0 {
			cut = append(cut, dir)
		}
	}
	return out, cut
}

// ListPrivateKeys returns the public halves of the private keys in the folder .ssh of an account.
func ListPrivateKeys(home string) (out []rpc.KeyCopy) {
	left := searchFiles
	buf := make([]byte, searchSize)
	walk(filepath.Join(home, ".ssh"), searchDepth, &left, func(path string) {
		if k, ok := privateKeyIn(path, buf); ok && len(k.Blob) <= candmap.MaxSSHBlob && len(out) < rpc.MaxPrivateKeys {
			out = append(out, rpc.KeyCopy{Path: path, Key: k})
		}
	})
	return out
}

// keyPlaces lists the folders to search. Each has its own limit, so that nobody can hide
// a key in one folder by filling another, such as /tmp. /home is not searched: it may be
// a network file system that hangs.
func keyPlaces(at paths.Layout, home string) []string {
	dirs := []string{filepath.Join(home, ".ssh"), at.In("/etc/ssh"), at.StateDir(), home}
	for _, dir := range []string{"/tmp", "/var/tmp", "/var/backups"} {
		dirs = append(dirs, at.In(dir))
	}
	return dirs
}

// walk calls f for each regular file. It follows no symbolic links, and stops after
// left entries; left is negative if there were more.
func walk(dir string, depth int, left *int, f func(path string)) {
	if depth == 0 {
		return
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return
	}
	for _, e := range entries {
		*left--
		if *left < 0 {
			return
		}
		path := filepath.Join(dir, e.Name())
		switch {
		case e.Type().IsRegular():
			f(path)
		case e.IsDir():
			walk(path, depth-1, left, f)
		}
	}
}

// privateKeyIn returns the public half of the private key in a file.
func privateKeyIn(path string, buf []byte) (cluster.SSHKey, bool) {
	text := readKeyFile(path, buf)
	if text == nil {
		return cluster.SSHKey{}, false
	}
	defer clear(text)
	return parsePublicHalf(text)
}

// findKeyIn returns the one of the keys whose private half is in a file.
func findKeyIn(path string, buf []byte, keys []cluster.SSHKey) (cluster.SSHKey, bool) {
	text := readKeyFile(path, buf)
	defer clear(text)
	if text == nil || !mayHoldKey(text, keys) {
		return cluster.SSHKey{}, false
	}
	k, ok := parsePublicHalf(text)
	return k, ok && slices.ContainsFunc(keys, k.Equal)
}

// readKeyFile reads the beginning of a file into buf. It returns nil if that has no private key.
func readKeyFile(path string, buf []byte) []byte {
	text, err := atomicfile.ReadPlainInto(path, buf)
	if err != nil || !bytes.Contains(text, []byte("PRIVATE KEY-----")) {
		clear(text) // it may be another secret
		return nil
	}
	return text
}

// mayHoldKey is false if a private key is certainly none of the keys. That saves parsing it, which
// takes milliseconds for RSA, and most machines have such a host key. OpenSSH's format and PKCS #1
// contain the public value as it is; other formats may have only the secret.
func mayHoldKey(text []byte, keys []cluster.SSHKey) bool {
	block, _ := pem.Decode(text)
	if block == nil {
		return true
	}
	defer clear(block.Bytes)
	if block.Type != "OPENSSH PRIVATE KEY" && block.Type != "RSA PRIVATE KEY" {
		return true
	}
	return slices.ContainsFunc(keys, func(k cluster.SSHKey) bool { return bytes.Contains(block.Bytes, cutPublicValue(k)) })
}

// cutPublicValue returns the last field of a public key, which is its point or its modulus.
func cutPublicValue(k cluster.SSHKey) (value []byte) {
	for field, rest, ok := cutString(k.Blob); ok; field, rest, ok = cutString(rest) {
		value = field
	}
	return value
}

// parsePublicHalf returns the public half of a private key. It also reads it from an encrypted key
// in OpenSSH's format.
func parsePublicHalf(text []byte) (cluster.SSHKey, bool) {
	if signer, err := ssh.ParsePrivateKey(text); err == nil {
		return cluster.SSHKey{Type: signer.PublicKey().Type(), Blob: signer.PublicKey().Marshal()}, true
	}
	var locked *ssh.PassphraseMissingError
	if _, err := ssh.ParseRawPrivateKey(text); errors.As(err, &locked) && locked.PublicKey != nil {
		return cluster.SSHKey{Type: locked.PublicKey.Type(), Blob: locked.PublicKey.Marshal()}, true
	}
	return publicInside(text)
}

// publicInside reads the public half from a file in OpenSSH's format (PROTOCOL.key),
// where it is not encrypted. The rest of the file may be damaged.
func publicInside(text []byte) (cluster.SSHKey, bool) {
	const magic = "openssh-key-v1\x00"
	body := text
	if block, _ := pem.Decode(text); block != nil {
		body = block.Bytes
	} else if raw, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(text))); err == nil {
		body = raw
	}

	rest, ok := bytes.CutPrefix(body, []byte(magic))
	if !ok {
		return cluster.SSHKey{}, false
	}

	var field []byte
	for i := range 5 { // cipher, kdf, its options, the number of keys, the public key
		if i == 3 {
			if len(rest) < 4 {
				return cluster.SSHKey{}, false
			}
			rest = rest[4:]
			continue
		}

		if field, rest, ok = cutString(rest); !ok {
			return cluster.SSHKey{}, false
		}
	}

	kind, _, ok := cutString(field)
	return cluster.SSHKey{Type: string(kind), Blob: bytes.Clone(field)}, ok
}

// cutString cuts a string of SSH's wire format off b.
func cutString(b []byte) (field, rest []byte, ok bool) {
	if len(b) < 4 {
		return nil, nil, false
	}
	n := binary.BigEndian.Uint32(b)
	if uint64(n) > uint64(len(b)-4) {
		return nil, nil, false
	}
	return b[4 : 4+n], b[4+n:], true
}
