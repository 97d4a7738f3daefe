package identity

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"sync"
	"sync/atomic"
	"time"

	"rolekey/pki"
)

// Base names of the node's certificate and key files in the node directory.
const (
	serverPair = "server" // TLS server certificate, for incoming calls
	callerPair = "node"   // TLS client certificate, for calls to other nodes
)

// Pair is a certificate and its key. A renewal can replace them at any time.
type Pair struct {
	files     pki.Files
	filesLock sync.Mutex // guards Pair.files
	used      atomic.Pointer[pki.Pair]
}

func openPair(dir, name string) (*Pair, error) {
	p := &Pair{files: pki.Files{Dir: dir, Name: name}}
	return p, p.reload()
}

func (p *Pair) reload() error {
	pair, err := p.files.Load()
	if err != nil {
		return err
	}
	p.used.Store(&pair)
	return nil
}

// TLS returns the certificate for new connections.
func (p *Pair) TLS() (*tls.Certificate, error) {
	t := p.used.Load().TLS()
	return &t, nil
}

// Identify returns the identity in the certificate.
func (p *Pair) Identify() (pki.Identity, error) { return pki.Identify(p.used.Load().Cert) }

// Key returns the private key for signatures.
func (p *Pair) Key() crypto.Signer { return p.used.Load().Key() }

// next returns the new key for a renewal that this node started.
func (p *Pair) next() (crypto.Signer, error) {
	p.filesLock.Lock()
	defer p.filesLock.Unlock()
	return p.files.Prepare()
}

// nextByOrder returns the new key for a renewal that the master started.
func (p *Pair) nextByOrder(now time.Time) (crypto.Signer, error) {
	p.filesLock.Lock()
	defer p.filesLock.Unlock()
	return p.files.PrepareAnew(now)
}

// install saves a certificate and uses it for new connections.
func (p *Pair) install(cert *x509.Certificate) error {
	p.filesLock.Lock()
	defer p.filesLock.Unlock()
	if err := p.files.Install(cert); err != nil {
		return err
	}
	return p.reload()
}
