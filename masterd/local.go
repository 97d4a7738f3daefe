package masterd

import (
	"bytes"
	"cmp"
	"context"
	"net/http"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/pending"
	"rolekey/internal/report/readiness"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// localRoutes returns the handler for masterd's unix socket. It serves the calls from noded and from
// the command-line tools, and the remote API (RAPI).
func (d *Daemon) localRoutes() http.Handler {
	top := http.NewServeMux()
	rpc.HandleLocal(top, http.MethodPost, rpc.LocalView, func(ctx context.Context, v *rpc.LocalViewReply) (any, error) {
		v.Origin, _ = time.Parse(time.RFC3339Nano, rpc.LocalQuery(ctx, "origin")) // stays zero if the parameter is absent
		err := d.noded.Take(ctx, v)
		return rpc.LocalViewAnswer{
			Recovered:  d.recovery.News(v.Map),
			News:       d.mapForStaleNoded(v),
			Locked:     d.locked(),
			Starting:   d.starting(),
			AuditFails: d.isAuditFailing(),
		}, err
	})

	rpc.HandleLocal(top, http.MethodPost, rpc.LocalRevive, d.revive)
	rpc.HandleLocal(top, http.MethodPost, rpc.LocalRefound, d.refound)
	rpc.HandleLocal(top, http.MethodPost, rpc.LocalRecoveryKeys, d.replaceRecovery)
	rpc.HandleLocalStream(top, http.MethodPost, rpc.LocalBackup, d.backUp)
	rpc.HandleLocal(top, http.MethodPost, readiness.NotePath, d.noteBackup)
	rpc.HandleLocal(top, http.MethodPost, rpc.LocalBootstrap, d.bootstrap)
	rpc.HandleLocal(top, http.MethodPost, rpc.LocalKeysCreate, d.createKeys)
	rpc.HandleLocal(top, http.MethodPost, rpc.LocalKeysDestroy, d.destroyKeys)
	rpc.HandleLocal(top, http.MethodGet, rpc.LocalKeysState, d.keysState)
	rpc.HandleLocal(top, http.MethodPost, readiness.RewritePath, d.rewriteStartFiles)
	rpc.HandleLocal(top, http.MethodPost, rpc.LocalFailover, d.failover)
	rpc.HandleLocal(top, http.MethodGet, rpc.LocalEvictions, d.evictions)
	rpc.HandleLocal(top, http.MethodPost, rpc.ProbePath, d.serveProbe)
	rpc.HandleLocal(top, http.MethodGet, rpc.LocalUnlock, d.sealedKeys)
	rpc.HandleLocal(top, http.MethodPost, rpc.LocalUnlock, d.unlock)
	rpc.HandleLocal(top, http.MethodGet, rpc.LocalEnrollTPM, d.checkEnrollable)
	rpc.HandleLocal(top, http.MethodPost, rpc.LocalEnrollTPM, d.enrollTPM)

	top.Handle("/", d.activity.trackRequests(d.rootAPI()))
	return top
}

func (d *Daemon) createKeys(_ context.Context, r *rpc.LocalKeysRequest) (any, error) {
	if err := d.refuseExpired(r.Certificate); err != nil {
		return nil, err
	}
	if err := d.mayReplace(r.Certificate); err != nil {
		return nil, err
	}
	keys, err := d.vault.Ensure(*r, d.noded.Node().SigningKey())
	if cluster.CodeOf(err) == cluster.CodeKeysLost { // the master acts on this code
		return nil, err
	}
	if err != nil {
		return nil, cmp.Or(d.refuseLostFolder(), err)
	}
	task.Poke(d.changed)
	return keys, nil
}

// replaceRecovery replaces the recovery keys. Only root on the master can do that, not
// users of the remote API.
func (d *Daemon) replaceRecovery(ctx context.Context, r *rpc.RecoveryKeysRequest) (any, error) {
	m, err := d.running()
	if err != nil {
		return nil, err
	}
	l := m.leadership.holder()
	if l == nil {
		return nil, m.Ready()
	}
	if report := l.FindParked(); report != nil { // refuse before the administrator is asked for the keys
		return nil, report.Refuse("")
	}
	return runUnlessStalled(ctx, m, func(ctx context.Context) (any, error) { return l.ReplaceRecovery(ctx, r) })
}

// mayReplace checks whether der may be installed as this node's candidate certificate. It returns an
// error if the map lists the current certificate but does not list the new one yet. Other nodes would
// refuse the new certificate.
func (d *Daemon) mayReplace(der []byte) error {
	used := d.vault.Certificate()
	if len(der) == 0 || used == nil || bytes.Equal(used.Certificate[0], der) {
		return nil
	}

	self := d.noded.Node()
	if self == nil || self.Keeper.View().Map == nil {
		return nil
	}

	m := self.Keeper.View().Map
	if m.ByClient(cluster.DigestOf(used.Certificate[0])) == nil || m.ByClient(cluster.DigestOf(der)) != nil {
		return nil
	}
	return cluster.Errorf(cluster.CodeConflict, "the map that masterd holds does not list this certificate yet, and lists the one in use")
}

// destroyKeys destroys this node's candidate keys and its copy of the state. It first waits for the
// candidate to stop, because the files must not be in use.
func (d *Daemon) destroyKeys(ctx context.Context, _ *struct{}) (any, error) {
	if err := d.endCandidate(ctx); err != nil {
		return nil, err
	}
	defer d.unuse()
	defer d.recovery.Forget()
	defer d.outdated.Store(nil)
	defer d.reverted.Store(false)
	defer d.setProblem(nil) // a problem such as locked keys goes away with the keys
	return d.vault.Destroy(), nil
}

// endCandidate waits until this node has stopped running as a candidate, and prevents a new start until
// the caller calls d.unuse.
//
// The map that demotes this node may not have arrived yet. So if the candidate is running and is still
// listed in masterd's map, endCandidate returns a CodeBusy error.
func (d *Daemon) endCandidate(ctx context.Context) error {
	select {
	case d.using <- struct{}{}:
		return nil
	default:
	}
	if d.mayStart() {
		return cluster.Errorf(cluster.CodeBusy, "the map that masterd holds still names this node as a candidate; its keys are in use").
			WithHint("it goes by the newest map in a moment")
	}
	task.Poke(d.changed)
	return d.use(ctx)
}

func (d *Daemon) keysState(ctx context.Context, _ *struct{}) (any, error) {
	reply := rpc.LocalKeysReply{
		Present:      d.vault.Present(),
		Locked:       d.locked(),
		Starting:     d.starting(),
		NeedsUpgrade: d.needsUpgrade(),
		Damage:       d.describeDamage(),
	}
	if c := d.vault.Certificate(); c != nil {
		reply.Client = append(reply.Client, cluster.DigestOf(c.Certificate[0]))
	}

	isUnflushed := rpc.LocalQuery(ctx, rpc.AuditFlushQuery) != "" && d.flushAudit(ctx) != nil
	reply.AuditFails = isUnflushed || d.isAuditFailing()

	if rpc.LocalQuery(ctx, pending.Query) != "" {
		reply.Pending = d.listPending()
	}
	if rpc.LocalQuery(ctx, readiness.StartFilesQuery) != "" {
		reply.StartFiles = d.checkStartFiles(ctx)
	}
	return reply, nil
}
