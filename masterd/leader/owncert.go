package leader

import (
	"bytes"
	"context"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
)

// Other nodes do not recognise a candidate whose certificate has expired, until the master has
// renewed it. If this node is the only voter, there is no other master. After years without
// power, or a recovery after that, it renews its own certificate. The only call that this
// takes is the delivery of the map, which anybody may make.

// OwnCert is the candidate certificate of the node that leads.
type OwnCert interface {
	// Used returns the certificate in use, in DER.
	Used() []byte
	// Next returns the request for the next certificate. It is the same until that is
	// installed.
	Next() ([]byte, error)
	// Install puts a certificate that the map lists to use.
	Install(ctx context.Context, der []byte) error
}

// renewOwnCert replaces this node's own certificate if it has expired, and reports whether it is
// valid. An interrupted renewal is continued.
func (l *Leader) renewOwnCert(ctx context.Context) bool {
	if l.cfg.Own == nil || !pki.Expired(l.cfg.Own.Used(), l.now()) {
		return true
	}
	if err := l.replaceOwnCert(ctx); err != nil {
		if ctx.Err() == nil {
			l.cfg.Log.Warn("this node's own candidate certificate has expired, and is not renewed yet", zap.Error(err))
		}
		return false
	}
	l.cfg.Log.Warn("this node's own candidate certificate had expired, and is renewed")
	return true
}

func (l *Leader) replaceOwnCert(ctx context.Context) error {
	text, err := l.cfg.Own.Next()
	if err != nil {
		return err
	}
	csr, err := pki.ParseCSR(text)
	if err != nil {
		return err
	}
	der := l.cfg.Raft.State().Node(l.cfg.Self).Certs.Candidate
	if cert, err := pki.ParseCertDER(der); err != nil || pki.PinOf(cert) != csr.Pin || pki.Expired(der, l.now()) {
		if der, err = l.issueOwnCert(ctx, csr); err != nil {
			return err
		}
	}
	if bytes.Equal(der, l.cfg.Own.Used()) {
		return nil
	}
	return l.cfg.Own.Install(ctx, der)
}

// issueOwnCert issues a certificate, and lists it in the map beside the one in use. The job that
// renews certificates removes the old one later.
func (l *Leader) issueOwnCert(ctx context.Context, csr pki.CSR) ([]byte, error) {
	st := l.cfg.Raft.State()
	ca, err := pki.ParseCA(st.CA.Cert, st.CA.Key)
	if err != nil {
		return nil, err
	}
	n := st.Node(l.cfg.Self)
	der, err := ca.Issue(pki.Request{Kind: pki.KindCandidate, Node: n.UUID, Name: n.Name, Addresses: n.Addresses, PublicKey: csr.PublicKey}, l.now())
	if err != nil {
		return nil, err
	}
	change := state.NodeCerts{
		Node: n.UUID, Kind: state.CertCandidate, Cert: der, Pins: []cluster.Digest{cluster.DigestOf(l.cfg.Own.Used()), cluster.DigestOf(der)},
		Was: n.Pins(state.CertCandidate),
	}
	_, _, err = l.Change(ctx, state.KindNodeCerts, change, state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()})
	return der, err
}
