package scale

import (
	"context"
	"crypto"
	"crypto/tls"
	"slices"
	"sync"
	"sync/atomic"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/pki"
	"rolekey/rpc"
)

// pair is a certificate of a light node, which a renewal replaces in memory.
type pair struct {
	used atomic.Pointer[tls.Certificate]

	mu   sync.Mutex
	next crypto.Signer // nil: no renewal has begun
}

func (p *pair) get() (*tls.Certificate, error) { return p.used.Load(), nil }

func (p *pair) getPin() cluster.Digest { return pki.PinOf(p.used.Load().Leaf) }

// prepareKey returns a certificate request for the next key.
func (p *pair) prepareKey() (csr []byte, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next == nil {
		if p.next, err = pki.GenerateKey(); err != nil {
			return nil, err
		}
	}
	return pki.NewCSR(p.next)
}

// installCert uses a certificate for the next key, if the key is one of those listed.
func (p *pair) installCert(der []byte, listed []cluster.Digest) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	cert, err := pki.ParseCertDER(der)
	switch {
	case err != nil || pki.PinOf(cert) == p.getPin():
		return err
	case p.next == nil || !slices.Contains(listed, pki.PinOf(cert)):
		return cluster.Errorf(cluster.CodeConflict, "the roster that this node holds does not list the certificate")
	}
	made, err := pki.NewPair(cert, p.next)
	if err == nil {
		p.used.Store(new(made.TLS()))
		p.next = nil
	}
	return err
}

// findPair returns the certificate of a kind, and the pins that a roster lists for it.
func (n *light) findPair(kind string, roster *candmap.Roster) (*pair, []cluster.Digest) {
	if kind == rpc.CertServer {
		return &n.serverCert, roster.Node(n.id).Server
	}
	return &n.identity, roster.Node(n.id).Identity
}

func (n *light) servePrepare(_ context.Context, q *rpc.Request) (any, error) {
	var req rpc.CertPrepareRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	v := n.keeper.View()
	var reply rpc.CertPrepareReply
	if v.Complete() {
		reply.Roster = v.Roster.Hash()
	}
	for _, kind := range req.Kinds {
		p, _ := n.findPair(kind, v.Roster)
		csr, err := p.prepareKey()
		if err != nil {
			return nil, err
		}
		reply.Requests = append(reply.Requests, rpc.CertRequest{Kind: kind, CSR: csr, Used: p.getPin()})
	}
	return reply, nil
}

func (n *light) serveInstall(_ context.Context, q *rpc.Request) (any, error) {
	var req rpc.CertInstallRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	var reply rpc.CertInstallReply
	for _, order := range req.Certificates {
		p, listed := n.findPair(order.Kind, n.keeper.View().Roster)
		if err := p.installCert(order.Certificate, listed); err != nil {
			return nil, err
		}
		reply.Used = append(reply.Used, cluster.DigestOf(order.Certificate))
	}
	return reply, nil
}

// hasNextKey reports whether the node has prepared a key, and does not use it yet.
func (n *light) hasNextKey() bool {
	n.serverCert.mu.Lock()
	defer n.serverCert.mu.Unlock()
	return n.serverCert.next != nil
}
