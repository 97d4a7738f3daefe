package leader

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/ops/rotateops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// certRound is how often the dates of all certificates are checked.
const certRound = time.Minute

// wrongDate is the difference between clocks that matters to certificates: they begin this long
// before they are issued.
const wrongDate = time.Hour

// certWatch is what the leader remembers of its own jobs that renew certificates.
type certWatch struct {
	checked time.Time     // when all dates were last checked
	queued  time.Time     // when a job was last queued
	wait    time.Duration // how long the next one waits

	postdated []cluster.NodeID // had a certificate that begins in the future, at the last check
}

// ensureCertificates queues the job that renews certificates which are due, and those of
// nodes that missed a renewal. After two thirds of the life of the cluster's certificate
// authority, it queues the job that replaces the authority. No date counts while most nodes
// contradict this master's.
func (l *Leader) ensureCertificates(ctx context.Context) {
	st, w := l.cfg.Raft.State(), &l.certs
	if st.FeatureLevel < state.LevelRenew || len(slices.Collect(st.ActiveJobs())) > 0 {
		return
	}
	now := l.now().Round(0) // without the monotonic reading, so that a step of the clock causes a check
	deep := now.Sub(w.checked).Abs() >= certRound
	if deep {
		w.checked, w.postdated = now, listPostdated(st, now)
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
	w.queued, w.wait = now, requeueBackoff.Next(w.wait)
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
	online, met, now := 0, 0, l.now()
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
