package sshkeys

import (
	"crypto/rsa"
	"crypto/sha256"
	"maps"
	"sync"
	"weak"

	"golang.org/x/crypto/ssh"
)

// parseCache maps the digest of an RSA key's text to the parsed key, while that key is in use.
//
// noded reads its key files several times for each map and each verify, and other work waits for that.
// Parsing an RSA key validates it, which takes 10 ms with 3072 bits and half a second with 8192.
//
// The pointers are weak, so that the cache does not keep a destroyed key in memory.
type parseCache struct {
	mu   sync.Mutex
	keys map[textDigest]weak.Pointer[rsa.PrivateKey]
}

type textDigest [sha256.Size]byte

var parsedKeys = parseCache{keys: map[textDigest]weak.Pointer[rsa.PrivateKey]{}}

// parseSigner is like ssh.ParsePrivateKey, but reuses an RSA key for which a signer still exists.
func (c *parseCache) parseSigner(text []byte) (ssh.Signer, error) {
	digest := sha256.Sum256(text)
	if key := c.findKey(digest); key != nil {
		return ssh.NewSignerFromKey(key)
	}
	parsed, err := ssh.ParseRawPrivateKey(text)
	if err != nil {
		return nil, err
	}
	if key, ok := parsed.(*rsa.PrivateKey); ok {
		c.addKey(digest, key)
	}
	return ssh.NewSignerFromKey(parsed)
}

// findKey returns nil if the key is not in use.
func (c *parseCache) findKey(digest textDigest) *rsa.PrivateKey {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.keys[digest].Value()
}

// addKey also drops the entries of keys that the garbage collector has freed.
func (c *parseCache) addKey(digest textDigest, key *rsa.PrivateKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.keys, func(_ textDigest, p weak.Pointer[rsa.PrivateKey]) bool { return p.Value() == nil })
	c.keys[digest] = weak.Make(key)
}
