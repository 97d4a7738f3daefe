package leader

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/ops/rotateops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// certRound is how often the dates of all certificates are checked.
const certRound = time.Minute

// certWatch is what the leader remembers of its own jobs that renew certificates.
type certWatch struct {
	checked time.Time     // when all dates were last checked
	queued  time.Time     // when a job was last queued
	wait    time.Duration // how long the next one waits
}

// ensureCertificates queues the job that renews certificates which are due, and those of
// nodes that missed a renewal. After two thirds of the life of the cluster's certificate
// authority, it queues the job that replaces the authority.
func (l *Leader) ensureCertificates(ctx context.Context) {
	st, w := l.cfg.Raft.State(), &l.certs
	if st.FeatureLevel < state.LevelRenew || len(slices.Collect(st.ActiveJobs())) > 0 {
		return
	}
	now := l.now()
	deep := now.Sub(w.checked).Abs() >= certRound
	if deep {
		w.checked = now
	}
	replaceCA := deep && rotateops.CADue(st, now)
	if !replaceCA && !rotateops.CertsDue(st, now, l.isUpToDate, deep) {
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
