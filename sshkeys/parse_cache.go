package sshkeys

import (
	"crypto/rsa"
	"crypto/sha256"
	"maps"
	"sync"
	"weak"

	"golang.org/x/crypto/ssh"
)

// parseCache caches parsed RSA private keys by the SHA-256 of their text.
//
// Parsing an RSA key validates it, which takes 10 ms for 3072 bits and half a second for 8192. noded
// reads its key files several times for each new map and each "gnt-cluster verify", and other work has
// to wait meanwhile.
//
// The pointers are weak, so a key stays cached only while it is in use, and the cache does not keep a
// destroyed key in memory.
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

// findKey returns the cached key for digest, or nil if it is not cached or has been garbage collected.
func (c *parseCache) findKey(digest textDigest) *rsa.PrivateKey {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.keys[digest].Value()
}

// addKey caches key under digest, and drops the entries whose keys have been garbage collected.
func (c *parseCache) addKey(digest textDigest, key *rsa.PrivateKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.keys, func(_ textDigest, p weak.Pointer[rsa.PrivateKey]) bool { return p.Value() == nil })
	c.keys[digest] = weak.Make(key)
}
