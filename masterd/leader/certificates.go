package leader

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/ops/rotateops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
)

// certRound is how often the dates of all certificates are checked.
const certRound = time.Minute

// wrongDate is the difference between clocks that matters to certificates: they begin this long
// before they are issued.
const wrongDate = time.Hour

// certWatch is what the leader remembers of its own jobs that renew certificates.
type certWatch struct {
	checked time.Time     // when all dates were last checked; zero: the next round checks them
	queued  time.Time     // when a job was last queued
	wait    time.Duration // how long the next one waits; zero once a check of all dates finds nothing due

	postdated []cluster.NodeID // had a certificate that begins in the future, at the last check
}

// ensureCertificates queues the job that renews certificates which are due, and those of
// nodes that missed a renewal. After two thirds of the life of the cluster's certificate
// authority, it queues the job that replaces the authority. No date counts while most nodes
// contradict this master's.
func (l *Leader) ensureCertificates(ctx context.Context) {
	st := l.cfg.Raft.State()
	w := &l.certs
	if st.FeatureLevel < state.LevelRenew || len(slices.Collect(st.ActiveJobs())) > 0 {
		return
	}

	now := l.now().Round(0) // without the monotonic reading, so that a step of the clock causes a check
	deep := now.Sub(w.checked).Abs() >= certRound
	if deep {
		w.checked = now
		w.postdated = listPostdated(st, now)
	}

	replaceCA := deep && rotateops.CADue(st, now) && l.IsClockAgreed()
	due := replaceCA || rotateops.CertsDue(st, now, l.isUpToDate, deep && !l.isDateDisputed()) || l.canRenewPostdated(st, now)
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
	w.checked = time.Time{} // check all dates after the job, so that one that has succeeded delays no other
	if err := l.queueRenewal(ctx, replaceCA); err != nil && ctx.Err() == nil {
		l.cfg.Log.Warn("the job that renews certificates is not queued yet", zap.Error(err))
	}
}

func listPostdated(st *state.State, now time.Time) (nodes []cluster.NodeID) {
	for id, n := range st.Nodes {
		if rotateops.HasPostdatedCert(n, now) {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// canRenewPostdated reports whether a job would replace a certificate that begins in the future.
func (l *Leader) canRenewPostdated(st *state.State, now time.Time) bool {
	if len(l.certs.postdated) == 0 || !l.IsClockAgreed() {
		return false
	}
	return slices.ContainsFunc(l.certs.postdated, func(id cluster.NodeID) bool {
		n := st.Node(id)
		takesOrders := n != nil && !n.Flags.Offline && l.isUpToDate(id) && l.push.contacts.getContact(id).Ack.Fresh
		return takesOrders && rotateops.HasPostdatedCert(n, now)
	})
}

// IsClockAgreed reports whether the clocks of most online nodes are known to agree with this master's.
func (l *Leader) IsClockAgreed() bool {
	return l.holdsForMostClocks(func(r clocks.Reading) bool { return !r.DiffersFrom(clocks.Reading{}, clocks.MaxAllowance) })
}

// IsClockAgreed implements engine.Master.
func (w worker) IsClockAgreed() bool { return w.l.IsClockAgreed() }

// isDateDisputed reports whether most online nodes are known to have another date than this master.
func (l *Leader) isDateDisputed() bool {
	return l.holdsForMostClocks(func(r clocks.Reading) bool { return r.DiffersFrom(clocks.Reading{}, wrongDate) })
}

// holdsForMostClocks reports whether more than half of the online nodes answer, and have reported
// a time that meets the condition.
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
	// After a restart, masterd serves only if the map on disk lists its certificate.
	if ack := l.Contact(l.cfg.Self).Ack; !ack.Durable || l.cfg.Raft.State().Head().Version.Newer(ack.Version) {
		return errors.New("noded has not saved the map that lists the new certificate")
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
		Node: n.UUID,
		Kind: state.CertCandidate,
		Cert: der,
		Pins: []cluster.Digest{cluster.DigestOf(l.cfg.Own.Used()), cluster.DigestOf(der)},
		Was:  n.Pins(state.CertCandidate),
	}
	_, _, err = l.Change(ctx, state.KindNodeCerts, change, state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()})
	return der, err
}
