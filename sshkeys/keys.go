package sshkeys

import (
	"bytes"
	"cmp"
	"crypto/rsa"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/input/pubkeys"
)

// Size limits for public keys. maxBlob, in bytes, is enough for a 16384-bit RSA key, the largest that
// OpenSSH reads.
const (
	maxBlob    = 4 << 10
	minRSABits = 3072
	maxRSABits = 16384
)

// ErrNoHostKeys says that sshd works, but has no host key that ParseKey accepts.
var ErrNoHostKeys = errors.New("sshd has no host keys that can be used")

// commentPrefix starts the comment of every key that Rolekey writes.
const commentPrefix = "rolekey:"

// ParseKey parses and validates a public key before it is written to a file. It accepts Ed25519, ECDSA
// on P-256, P-384 or P-521, and RSA of at least 3072 bits. k.Type must match the type inside k.Blob,
// and the blob must be canonically encoded. DSA keys, certificates and hardware-bound keys are
// rejected.
func ParseKey(k cluster.SSHKey) (ssh.PublicKey, error) {
	return parseKey(k, func(pub ssh.PublicKey) error { return checkStrength(pub, minRSABits) })
}

// ParsePersonKey is like ParseKey, but also accepts FIDO security keys. Only people may use such keys,
// because the device normally has to be touched at each login.
func ParsePersonKey(k cluster.SSHKey) (ssh.PublicKey, error) {
	return parsePersonKey(k, cluster.DefaultMinRSABits)
}

// CheckPersonKey validates k as ParsePersonKey does, but with leastRSABits as the minimum RSA key size.
// Zero means cluster.DefaultMinRSABits, and other values below cluster.LeastRSABits are raised to that
// limit.
func CheckPersonKey(k cluster.SSHKey, leastRSABits int) error {
	_, err := parsePersonKey(k, max(cmp.Or(leastRSABits, cluster.DefaultMinRSABits), cluster.LeastRSABits))
	return err
}

// CountRSABits returns the size of an RSA key, and zero for other keys.
func CountRSABits(k cluster.SSHKey) int { return rsaBits(k) }

func parsePersonKey(k cluster.SSHKey, leastRSABits int) (ssh.PublicKey, error) {
	return parseKey(k, func(pub ssh.PublicKey) error {
		if t := pub.Type(); t == ssh.KeyAlgoSKED25519 || t == ssh.KeyAlgoSKECDSA256 {
			return nil
		}
		return checkStrength(pub, leastRSABits)
	})
}

func parseKey(k cluster.SSHKey, check func(ssh.PublicKey) error) (ssh.PublicKey, error) {
	if len(k.Blob) > maxBlob {
		return nil, fmt.Errorf("parse ssh key: %d bytes, the limit is %d", len(k.Blob), maxBlob)
	}

	pub, err := pubkeys.ParseWireKey(k.Blob)
	if err != nil {
		return nil, fmt.Errorf("parse ssh key: %w", err)
	}

	if pub.Type() != k.Type {
		return nil, fmt.Errorf("parse ssh key: it is listed as type %.40q, but its type is %q", k.Type, pub.Type())
	}
	if !bytes.Equal(pub.Marshal(), k.Blob) {
		return nil, fmt.Errorf("parse ssh key: the %s key is not in its canonical encoding", k.Type)
	}
	if err := check(pub); err != nil {
		return nil, fmt.Errorf("parse ssh key: %w", err)
	}
	return pub, nil
}

func checkStrength(pub ssh.PublicKey, leastRSABits int) error {
	switch pub.Type() {
	case ssh.KeyAlgoED25519, ssh.KeyAlgoECDSA256, ssh.KeyAlgoECDSA384, ssh.KeyAlgoECDSA521:
		return nil
	case ssh.KeyAlgoRSA:
		return checkRSA(pub, leastRSABits)
	default:
		return fmt.Errorf("type %q is not allowed: use ssh-ed25519, ecdsa-sha2-nistp256/384/521, or ssh-rsa of %d bits or more", pub.Type(), leastRSABits)
	}
}

func checkRSA(pub ssh.PublicKey, leastBits int) error {
	c, ok := pub.(ssh.CryptoPublicKey)
	if !ok {
		return fmt.Errorf("ssh-rsa key without modulus and exponent")
	}
	k, ok := c.CryptoPublicKey().(*rsa.PublicKey)
	if !ok {
		return fmt.Errorf("ssh-rsa key without modulus and exponent")
	}

	switch n := k.N.BitLen(); {
	case n < leastBits:
		return fmt.Errorf("ssh-rsa key of %d bits: want %d or more", n, leastBits)
	case n > maxRSABits:
		return fmt.Errorf("ssh-rsa key of %d bits: too large for OpenSSH", n)
	}
	return nil
}

// KeyOf converts pub to a cluster.SSHKey without validating it. Use ParseKey for validation.
func KeyOf(pub ssh.PublicKey) cluster.SSHKey {
	return cluster.SSHKey{Type: pub.Type(), Blob: pub.Marshal()}
}

// ParsePublicLine reads the first key of a .pub file, such as a host key, and
// checks it as ParseKey does. It refuses options, because a .pub file has none.
func ParsePublicLine(line []byte) (cluster.SSHKey, error) {
	if len(line) > 3*maxBlob {
		return cluster.SSHKey{}, fmt.Errorf("parse public key line: more than %d bytes", 3*maxBlob)
	}

	pub, _, options, err := pubkeys.ParseAuthorizedKey(string(line))
	if kind, _, _ := strings.Cut(string(line), " "); strings.HasPrefix(kind, "ssh-mldsa") {
		return cluster.SSHKey{}, fmt.Errorf("parse public key line: Rolekey does not use keys of type %.60q: %w", kind, errors.ErrUnsupported)
	}
	if err != nil {
		return cluster.SSHKey{}, fmt.Errorf("parse public key line: %w", err)
	}
	if len(options) != 0 {
		return cluster.SSHKey{}, fmt.Errorf("parse public key line: options before the key are not allowed")
	}

	k := KeyOf(pub)
	if _, err := ParseKey(k); err != nil {
		return cluster.SSHKey{}, err
	}
	return k, nil
}

// Fingerprint returns the fingerprint as ssh-keygen -l and the log of sshd print
// it.
func Fingerprint(k cluster.SSHKey) string { return k.Fingerprint() }

// Comment returns "rolekey:<node UUID>", the comment that Rolekey puts on a node's SSH key.
func Comment(node cluster.NodeID) string { return commentPrefix + node.String() }

// keyText formats a node's key as "type base64 comment", the final part of a line in authorized_keys or
// known_hosts.
func keyText(k cluster.SSHKey, node cluster.NodeID) string { return textOf(k, Comment(node)) }

func textOf(k cluster.SSHKey, comment string) string {
	return k.Type + " " + base64.StdEncoding.EncodeToString(k.Blob) + " " + comment
}

// parseComment extracts the node ID from a key comment of the form "rolekey:<node UUID>".
func parseComment(s string) (cluster.NodeID, bool) {
	text, ok := strings.CutPrefix(s, commentPrefix)
	if !ok {
		return cluster.NodeID{}, false
	}
	id, err := cluster.ParseUUID(text)
	return id, err == nil && !id.IsZero()
}

// isRolekeyComment reports whether s is a key comment that Rolekey writes in the given kind of file. A node's
// comment is valid in both kinds, and a person's only in authorized_keys.
func isRolekeyComment(s string, kind fileKind) bool {
	_, ok := parseComment(s)
	return ok || (kind == authorizedKeys && PersonOf(s) != "")
}
