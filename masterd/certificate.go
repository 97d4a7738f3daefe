package masterd

import (
	"bytes"
	"context"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/pki"
	"rolekey/rpc"
)

var errCertExpired = cluster.Errorf(cluster.CodeNoCertificate, "the candidate certificate of this node has expired; the master renews it").
	WithHint("if the certificates of all voters have expired, there is no master: run gnt-cluster recover on one of them")

// mayServe reports whether this node may run as a candidate with the certificate der. An expired
// certificate normally rules that out, since no node accepts it. The exception is the cluster's only
// voter, because no other node could renew its certificate.
func mayServe(m *candmap.Verified, self cluster.NodeID, der []byte, now time.Time) bool {
	if !pki.Expired(der, now) {
		return true
	}
	for _, c := range m.Candidates {
		if c.Voter && c.UUID != self {
			return false
		}
	}
	c := m.Candidate(self)
	return c != nil && c.Voter
}

// refuseExpired returns an error if der is a new candidate certificate that has already expired
// according to this node's clock.
func (d *Daemon) refuseExpired(der []byte) error {
	used := d.vault.Certificate()
	now := d.cfg.Now()
	installed := used != nil && bytes.Equal(used.Certificate[0], der)
	if installed || !pki.Expired(der, now) {
		return nil
	}
	return cluster.Errorf(cluster.CodeNoCertificate,
		"the new candidate certificate has expired by this node's clock, which says %s", now.UTC().Format(time.RFC3339)).
		WithHint("compare the clocks: gnt-cluster verify")
}

// ownCert implements leader.OwnCert.
type ownCert struct{ *candidate }

func (m ownCert) Used() []byte {
	if c := m.d.vault.Certificate(); c != nil {
		return c.Certificate[0]
	}
	return nil
}

func (m ownCert) request(der []byte) *rpc.LocalKeysRequest {
	return &rpc.LocalKeysRequest{
		Cluster:     m.self.Cluster,
		Node:        m.self.UUID,
		Incarnation: m.self.Incarnation,
		Name:        m.self.Name(),
		Certificate: der,
		Next:        der == nil,
	}
}

func (m ownCert) Next() ([]byte, error) {
	keys, err := m.d.vault.Ensure(*m.request(nil), nil)
	return keys.CSR, err
}

func (m ownCert) Install(ctx context.Context, der []byte) error {
	_, err := m.d.createKeys(ctx, m.request(der))
	return err
}
