package identity

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/pki"
	"rolekey/rpc"
)

// A certificate renewal driven by the master takes two requests. ServePrepare creates the new keys.
// Once the roster lists those keys, ServeInstall switches to their certificates.

// checkOrder validates a renewal request from the master. It fails if the request is for another
// incarnation of this node, or if kinds contains an unknown or duplicate kind of certificate.
func (c *Certificates) checkOrder(incarnation uint64, kinds []string) error {
	if own := c.cfg.Identity.Incarnation; incarnation != own {
		return cluster.Errorf(cluster.CodeConflict, "the request is for incarnation %d of this node, but the node has incarnation %d", incarnation, own)
	}
	for i, k := range kinds {
		if (c.pair(k) == nil && k != rpc.CertCandidate) || slices.Contains(kinds[:i], k) {
			return cluster.Errorf(cluster.CodeBadFormat, "certificates of kind %.40q are unknown here, or ordered twice", k)
		}
	}
	return nil
}

// ServePrepare makes new keys and answers the master with certificate requests for them.
func (c *Certificates) ServePrepare(ctx context.Context, q *rpc.Request) (any, error) {
	var req rpc.CertPrepareRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	if err := c.checkOrder(req.Incarnation, req.Kinds); err != nil {
		return nil, err
	}

	reply := rpc.CertPrepareReply{Roots: c.trustedCAs.digests()}
	if v := c.cfg.View(); v.Complete() {
		reply.Roster = v.Roster.Hash()
	}
	if len(req.Kinds) == 0 {
		return reply, nil
	}

	err := rpc.Effect(ctx, func() error {
		for _, k := range req.Kinds {
			r, err := c.prepare(ctx, k)
			if err != nil {
				return fmt.Errorf("prepare %s key: %w", k, err)
			}
			reply.Requests = append(reply.Requests, r)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	return reply, nil
}

func (c *Certificates) prepare(ctx context.Context, kind string) (rpc.CertRequest, error) {
	p := c.pair(kind)
	if p == nil {
		keys, err := c.cfg.Candidate(ctx, nil)
		return rpc.CertRequest{Kind: rpc.CertCandidate, CSR: keys.CSR, Used: keys.Installed}, err
	}

	key, err := p.nextByOrder(c.cfg.Now())
	if err != nil {
		return rpc.CertRequest{}, err
	}
	csr, err := requestFor(key)
	if err != nil {
		return rpc.CertRequest{}, err
	}

	id, err := p.Identify()
	return rpc.CertRequest{Kind: kind, CSR: csr.DER, Used: id.Pin}, err
}

// ServeInstall handles the master's request to switch to renewed certificates. Open connections keep
// the old certificates, and new connections use the new ones.
func (c *Certificates) ServeInstall(ctx context.Context, q *rpc.Request) (any, error) {
	var req rpc.CertInstallRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}

	var kinds []string
	for _, order := range req.Certificates {
		kinds = append(kinds, order.Kind)
	}
	if err := c.checkOrder(req.Incarnation, kinds); err != nil {
		return nil, err
	}

	var reply rpc.CertInstallReply
	err := rpc.Effect(ctx, func() error {
		for _, order := range req.Certificates {
			used, err := c.install(ctx, order)
			if err != nil {
				return fmt.Errorf("install %s certificate: %w", order.Kind, err)
			}
			reply.Used = append(reply.Used, used)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	return reply, nil
}

func (c *Certificates) install(ctx context.Context, order rpc.InstalledCert) (cluster.Digest, error) {
	cert, err := pki.ParseCertDER(order.Certificate)
	if err != nil {
		return cluster.Digest{}, cluster.Errorf(cluster.CodeBadFormat, "%v", err)
	}

	id, err := pki.VerifyChain(c.Roots(), []*x509.Certificate{cert}, pki.Kind(order.Kind), c.cfg.Now())
	switch {
	case err != nil:
		return cluster.Digest{}, err
	case id.Node != c.cfg.Identity.Node:
		return cluster.Digest{}, cluster.Errorf(cluster.CodeIdentityMismatch, "it is of node %s", id.Node)
	case !c.lists(c.cfg.View(), id):
		return cluster.Digest{}, cluster.Errorf(cluster.CodeConflict, "the map that this node holds does not list it yet")
	}

	if err := c.trustedCAs.save(); err != nil {
		return cluster.Digest{}, err
	}

	p := c.pair(order.Kind)
	if p == nil {
		return c.installCandidate(ctx, order.Certificate)
	}

	old, err := p.Identify()
	if err != nil || old.Digest == id.Digest {
		return old.Digest, err
	}
	return id.Digest, c.use(p, order.Kind, cert, old, id)
}

// lists reports whether the view lists the certificate or its key for this node. Other
// nodes refuse a certificate that is not listed.
func (c *Certificates) lists(v *candmap.View, id pki.Identity) bool {
	if id.Kind == pki.KindCandidate {
		return c.cfg.Identity.Candidate(v) && slices.Contains(v.Map.Candidate(id.Node).Client, id.Digest)
	}
	if !v.Complete() || c.cfg.Identity.Entry(v) == nil {
		return false
	}
	n := c.cfg.Identity.Entry(v)
	return (id.Kind == pki.KindServer && slices.Contains(n.Server, id.Pin)) || (id.Kind == pki.KindIdentity && slices.Contains(n.Identity, id.Pin))
}

func (c *Certificates) installCandidate(ctx context.Context, der []byte) (cluster.Digest, error) {
	keys, err := c.cfg.Candidate(ctx, der)
	if err == nil {
		c.cfg.Audit.Write(audit.Event{Act: audit.CertificateRenewed, Op: rpc.CertCandidate, Target: c.name()})
	}
	return keys.Installed, err
}
