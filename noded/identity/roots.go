package identity

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/lists"
	"rolekey/pki"
)

// trustedCAs holds the CA certificates that this node trusts, and saves them in ca.pem. They are taken
// from the roster, which the signed map authenticates. This is how trust passes from an old CA to its
// successor.
type trustedCAs struct {
	path string
	held atomic.Pointer[pki.Roots]

	mu    sync.Mutex // serializes updates of the CAs in memory and on disk
	saved []byte     // current content of the file, or nil if unknown
}

func (a *trustedCAs) open(path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("read CA: %w", err)
	}
	roots, err := pki.ParseRoots(text)
	if err != nil {
		return err
	}
	a.path, a.saved = path, text
	a.held.Store(roots)
	return nil
}

func (a *trustedCAs) get() *pki.Roots { return a.held.Load() }

func (a *trustedCAs) digests() []cluster.Digest {
	var out []cluster.Digest
	for _, c := range a.get().Certificates() {
		out = append(out, pki.DigestOf(c))
	}
	return out
}

// set replaces the trusted CAs with the given ones, and then saves them to disk. The new CAs are
// trusted even if saving fails, for example on a full disk.
func (a *trustedCAs) set(next *pki.Roots) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.held.Store(next)
	return a.saveLocked()
}

// save makes sure that the trusted CA certificates are on disk. Call it before installing a
// certificate: after a restart, this node must trust the issuer of its own certificates.
func (a *trustedCAs) save() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.saveLocked()
}

func (a *trustedCAs) saveLocked() error {
	text := a.get().Encode()
	if bytes.Equal(text, a.saved) {
		return nil
	}
	a.saved = nil
	if err := atomicfile.Write(a.path, text, atomicfile.Durable(0o644)); err != nil {
		return fmt.Errorf("the authorities of the roster are not kept on disk: %w", err)
	}
	a.saved = text
	return nil
}

// follow replaces the trusted CAs with those listed in v's roster, provided that they belong to the
// given cluster. If the roster lists none, as below feature level 3, nothing changes.
func (a *trustedCAs) follow(v *candmap.View, of cluster.UUID) (changed bool, err error) {
	if !v.Complete() || v.Roster.Settings() == nil || len(v.Roster.Settings().CA) == 0 {
		return false, nil
	}

	next, err := a.decodeRoots(v.Roster.Settings().CA)
	if err != nil {
		return false, fmt.Errorf("authorities of the roster: %w", err)
	}
	if next.Cluster() != of {
		return false, fmt.Errorf("authorities of the roster: they are of cluster %s", next.Cluster())
	}

	was := a.get()
	err = a.set(next)
	return !bytes.Equal(was.Encode(), next.Encode()), err
}

// decodeRoots is like RootsOf, but skips parsing and validation if ders are the currently trusted CA
// certificates. That is the case for nearly every new map.
func (a *trustedCAs) decodeRoots(ders [][]byte) (*pki.Roots, error) {
	held := a.get()
	if slices.EqualFunc(held.Certificates(), ders, func(c *x509.Certificate, der []byte) bool { return bytes.Equal(c.Raw, der) }) {
		return held, nil
	}
	return RootsOf(ders)
}

// RootsOf parses DER-encoded CA certificates. The first CA is the one that issues new certificates.
func RootsOf(ders [][]byte) (*pki.Roots, error) {
	certs, err := lists.ConvertAll(ders, pki.ParseCertDER)
	if err != nil {
		return nil, err
	}
	return pki.NewRoots(certs...)
}
