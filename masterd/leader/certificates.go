package leader

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/masterd/jobs"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
)

// certRound is how often the master checks the validity periods of all certificates.
const certRound = time.Minute

// maxDateSkew is the clock difference beyond which a node may reject a new certificate. A certificate's
// validity is backdated by this much when it is issued.
const maxDateSkew = time.Hour

// certWatch is the state that ensureCertificates keeps between calls to schedule certificate renewal
// jobs.
type certWatch struct {
	// checked is when the validity periods of all certificates were last checked. Zero forces a check
	// in the next call.
	checked time.Time

	// queued is when a renewal job was last queued.
	queued time.Time

	// wait is the minimum delay before the next renewal job. It is reset to zero when a check of all
	// certificates finds nothing to renew.
	wait time.Duration

	// postdated lists the nodes whose certificate was not yet valid at the last check.
	postdated []cluster.NodeID
}

// ensureCertificates queues a renewal job if certificates are due for renewal or a node has missed a
// renewal. After two thirds of the cluster CA's lifetime, it queues the job that replaces the CA
// instead. Expiry dates trigger no renewal while most nodes disagree with this master's date.
func (l *Leader) ensureCertificates(ctx context.Context) {
	st := l.cfg.Raft.State()
	w := &l.certs
	if len(slices.Collect(st.ActiveJobs())) > 0 {
		return
	}

	// Strip the monotonic reading, so that a jump of the wall clock triggers a check of all
	// certificates.
	now := l.now().Round(0)
	deep := now.Sub(w.checked).Abs() >= certRound
	if deep {
		w.checked = now
		w.postdated = listPostdated(st, now)
	}

	replaceCA := deep && jobs.CADue(st, now) && l.IsClockAgreed()
	due := replaceCA || jobs.CertsDue(st, now, l.isUpToDate, deep && !l.isDateDisputed()) || l.canRenewPostdated(st, now)
	if !due {
		if deep {
			w.wait = 0
		}
		return
	}

	if now.Sub(w.queued).Abs() < w.wait {
		return
	}

	w.queued = now
	w.wait = requeueBackoff.Next(w.wait)
	// Check all certificates right after the job. If the job has succeeded, that check resets w.wait,
	// so the next job is not delayed.
	w.checked = time.Time{}
	if err := l.queueRenewal(ctx, replaceCA); err != nil && ctx.Err() == nil {
		l.cfg.Log.Warn("the job that renews certificates is not queued yet", zap.Error(err))
	}
}

func listPostdated(st *state.State, now time.Time) (nodes []cluster.NodeID) {
	for id, n := range st.Nodes {
		if jobs.HasPostdatedCert(n, now) {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// canRenewPostdated reports whether a renewal job could replace a certificate that is not yet valid.
// That requires that most clocks agree with the master's, and that the certificate's node is online
// with a fresh, current map.
func (l *Leader) canRenewPostdated(st *state.State, now time.Time) bool {
	if len(l.certs.postdated) == 0 || !l.IsClockAgreed() {
		return false
	}
	return slices.ContainsFunc(l.certs.postdated, func(id cluster.NodeID) bool {
		n := st.Node(id)
		takesOrders := n != nil && !n.Flags.Offline && l.isUpToDate(id) && l.push.contacts.getContact(id).Ack.Fresh
		return takesOrders && jobs.HasPostdatedCert(n, now)
	})
}

// IsClockAgreed reports whether the clocks of most online nodes are known to agree with this master's.
func (l *Leader) IsClockAgreed() bool {
	return l.holdsForMostClocks(func(r clocks.Reading) bool { return !r.DiffersFrom(clocks.Reading{}, clocks.MaxAllowance) })
}

// IsClockAgreed implements engine.Master.
func (w worker) IsClockAgreed() bool { return w.l.IsClockAgreed() }

// isDateDisputed reports whether the clocks of most online nodes are known to differ from this master's
// by more than maxDateSkew.
func (l *Leader) isDateDisputed() bool {
	return l.holdsForMostClocks(func(r clocks.Reading) bool { return r.DiffersFrom(clocks.Reading{}, maxDateSkew) })
}

// holdsForMostClocks reports whether more than half of the online nodes are reachable and have a clock
// reading that satisfies condition.
func (l *Leader) holdsForMostClocks(condition func(clocks.Reading) bool) bool {
	online := 0
	met := 0
	now := l.now()
	for id, n := range l.cfg.Raft.State().Nodes {
		if n.Flags.Offline {
			continue
		}

		online++
		r, _, known := l.push.contacts.clocks.findReading(n, now)
		if known && l.push.contacts.getContact(id).Failures == 0 && condition(r) {
			met++
		}
	}

	return 2*met > online
}

// isUpToDate reports whether a node answers and holds the newest map.
func (l *Leader) isUpToDate(id cluster.NodeID) bool {
	c := l.push.contacts.getContact(id)
	return c.Failures == 0 && !c.At.IsZero() && c.Ack.Version == l.getPublishedMap().At()
}

func (l *Leader) queueRenewal(ctx context.Context, replaceCA bool) error {
	if replaceCA {
		return queueJob(ctx, l, rpc.NewRequestID(), ops.ClusterRenewCrypto, ops.RenewRequest{Renew: wire.Renew{ClusterCertificate: true}})
	}
	return queueJob(ctx, l, rpc.NewRequestID(), ops.ClusterRenewDue, ops.NoRequest{})
}

// Other nodes reject a candidate whose certificate has expired, until the master has renewed the
// certificate. If that candidate is the only voter, no other node can become master and perform the
// renewal. This can happen after years without power, or when a cluster is recovered after years. The
// master then renews its own certificate. This renewal needs only one kind of RPC, which sends the new
// map to the nodes. Nodes accept a map from any caller.

// OwnCert gives the leader access to this node's candidate certificate, so that the leader can replace
// an expired certificate.
type OwnCert interface {
	// Used returns the certificate in use, in DER.
	Used() []byte
	// Next returns the signing request (CSR) for the next certificate. It returns the same request
	// until that certificate is installed.
	Next() ([]byte, error)
	// Install starts using the certificate der, which the map must already list.
	Install(ctx context.Context, der []byte) error
}

// renewOwnCert replaces this node's candidate certificate if it has expired, resuming an interrupted
// renewal if there is one. It returns false if the certificate is still expired afterwards.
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

	// Do not install the certificate before noded has saved the new map. After a restart, masterd
	// serves only if the map on disk lists its certificate.
	if ack := l.Contact(l.cfg.Self).Ack; !ack.Durable || l.cfg.Raft.State().Head().Version.Newer(ack.Version) {
		return errors.New("noded has not saved the map that lists the new certificate")
	}
	return l.cfg.Own.Install(ctx, der)
}

// issueOwnCert issues a candidate certificate for this node from csr, and publishes a map that lists
// both the new certificate and the old one that is still in use. The regular renewal job removes the
// old certificate later.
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
		Node: n.UUID,
		Kind: state.CertCandidate,
		Cert: der,
		Pins: []cluster.Digest{cluster.DigestOf(l.cfg.Own.Used()), cluster.DigestOf(der)},
		Was:  n.Pins(state.CertCandidate),
	}
	_, _, err = l.Change(ctx, state.KindNodeCerts, change, state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()})
	return der, err
}
