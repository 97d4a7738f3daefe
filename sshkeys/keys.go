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
	"rolekey/internal/sshparse"
)

// Limits of keys. The largest RSA key that OpenSSH reads has 16384 bits; its blob
// is smaller than maxBlob.
const (
	maxBlob    = 4 << 10
	minRSABits = 3072
	maxRSABits = 16384
)

// ErrNoHostKeys says that sshd works, but has no host key that ParseKey accepts.
var ErrNoHostKeys = errors.New("sshd has no host keys that can be used")

// commentPrefix starts the comment of every key that Rolekey writes.
const commentPrefix = "rolekey:"

// ParseKey checks a public key before it is written to a file. It accepts Ed25519,
// ECDSA on P-256, P-384 or P-521, and RSA of at least 3072 bits. The stated type
// must be that of the blob, and the blob must be the canonical encoding of the key.
// It refuses DSA, certificates and hardware-bound keys.
func ParseKey(k cluster.SSHKey) (ssh.PublicKey, error) {
	return parseKey(k, func(pub ssh.PublicKey) error { return checkStrength(pub, minRSABits) })
}

// ParsePersonKey does what ParseKey does, and also accepts keys on a security token.
// People touch it at each login, which no node could do.
func ParsePersonKey(k cluster.SSHKey) (ssh.PublicKey, error) {
	return parsePersonKey(k, cluster.DefaultMinRSABits)
}

// CheckPersonKey checks a key as ParsePersonKey does, with another least size of RSA keys. Zero
// means cluster.DefaultMinRSABits, and no size below cluster.LeastRSABits is accepted.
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
	pub, err := sshparse.ParseKey(k.Blob)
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

// KeyOf returns a parsed key as a cluster.SSHKey. It checks nothing; ParseKey does.
func KeyOf(pub ssh.PublicKey) cluster.SSHKey {
	return cluster.SSHKey{Type: pub.Type(), Blob: pub.Marshal()}
}

// ParsePublicLine reads the first key of a .pub file, such as a host key, and
// checks it as ParseKey does. It refuses options, because a .pub file has none.
func ParsePublicLine(line []byte) (cluster.SSHKey, error) {
	if len(line) > 3*maxBlob {
		return cluster.SSHKey{}, fmt.Errorf("parse public key line: more than %d bytes", 3*maxBlob)
	}
	pub, _, options, err := sshparse.ParseLine(string(line))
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

// Comment returns the comment of a node's key.
func Comment(node cluster.NodeID) string { return commentPrefix + node.String() }

// keyText returns "type base64 comment", with which every line ends.
func keyText(k cluster.SSHKey, node cluster.NodeID) string { return textOf(k, Comment(node)) }

func textOf(k cluster.SSHKey, comment string) string {
	return k.Type + " " + base64.StdEncoding.EncodeToString(k.Blob) + " " + comment
}

// parseComment returns the node from a comment that Comment made.
func parseComment(s string) (cluster.NodeID, bool) {
	text, ok := strings.CutPrefix(s, commentPrefix)
	if !ok {
		return cluster.NodeID{}, false
	}
	id, err := cluster.ParseUUID(text)
	return id, err == nil && !id.IsZero()
}

// isComment reports whether Rolekey writes a comment in files of this kind. Only
// authorized_keys has keys of people.
func isComment(s string, kind fileKind) bool {
	_, ok := parseComment(s)
	return ok || (kind == authorizedKeys && PersonOf(s) != "")
}
