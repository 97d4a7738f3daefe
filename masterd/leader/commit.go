package leader

import (
	"context"
	"errors"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// commitCommand commits a command through raft. It writes to the audit log who requested the command and what
// it changed, unless every candidate does so. If meta.Time is zero, the current time is used.
func (l *Leader) commitCommand(ctx context.Context, kind string, body any, meta state.Meta) (state.Result, error) {
	if meta.Actor == selfActor && changesSigners(body) {
		if err := l.checkOwnNoded(ctx); err != nil {
			return state.Result{}, err
		}
	}

	if p := state.FindPrecondition(body); p != nil && len(p.RaftVoters) > 0 {
		release, err := l.holdVoters(ctx, p)
		if err != nil {
			return state.Result{}, err
		}
		defer release()
		body = l.prepareLoss(kind, body)
	}

	if meta.Time.IsZero() {
		meta.Time = candmap.Stamp(l.now())
	}
	meta = addCaller(ctx, meta)

	before := l.cfg.Raft.State()
	meta.Running = l.running.readTotal(before)
	result, err := l.proposeCommand(ctx, kind, body, meta)
	l.noteRequest(result.Version, meta.RequestID)
	if !result.Version.IsZero() {
		task.Poke(l.rootKeys.changed)
	}

	// Do not write a failure to the audit log if masterd will retry the command by itself.
	isRepeated := meta.Actor == selfActor || errors.Is(err, state.ErrOutdated)
	switch c := (ops.Commit{Before: before, After: before, Kind: kind, Body: body, Result: result}); {
	case err == nil && !result.InHistory:
		c.After = l.cfg.Raft.State()
		l.auditCommand(c, meta, nil)
	case err != nil && !isRepeated:
		l.auditCommand(c, meta, err)
	}
	return result, err
}

// pinChange is a command that changes which certificates are pinned for nodes. Current returns the
// command to propose for the given state.
type pinChange interface {
	Current(*state.State) (any, error)
}

var _, _ pinChange = state.NodeCerts{}, state.NodesCerts{}

// proposeCommand proposes a command to raft and returns its result. All commands of a master pass here.
//
// Certificate changes are proposed one at a time, and each is first checked against the keys that the
// state lists at that moment; see state.NodeCerts. Each change must see the result of the previous one,
// so once it is proposed, proposeCommand waits for the result even if ctx is canceled.
func (l *Leader) proposeCommand(ctx context.Context, kind string, body any, meta state.Meta) (state.Result, error) {
	if err := l.checkParked(kind, meta.Actor); err != nil {
		return state.Result{}, err
	}

	c, ok := body.(pinChange)
	if !ok {
		return l.cfg.Raft.Propose(ctx, kind, body, meta)
	}

	select {
	case l.pinning <- struct{}{}:
	case <-ctx.Done():
		return state.Result{}, context.Cause(ctx)
	}
	defer func() { <-l.pinning }()

	body, err := c.Current(l.cfg.Raft.State())
	if err != nil {
		return state.Result{}, err
	}
	return l.cfg.Raft.Propose(context.WithoutCancel(ctx), kind, body, meta)
}

// selfActor is recorded as the actor of commands that the master issues on its own initiative.
const selfActor = state.SelfActor

// mapRequest pairs a map version with the ID of the request that produced it.
type mapRequest struct {
	version cluster.Version
	id      string
}

// noteRequest records that the request with this id produced map version v. A zero v means that no map
// was produced, and is ignored.
func (l *Leader) noteRequest(v cluster.Version, id string) {
	if !v.IsZero() {
		l.newestRequest.Store(&mapRequest{v, id})
	}
}

// attachRequestID attaches to ctx the ID of the request that produced map version v, if this master still
// has that ID. A node's audit log records the request ID of the first delivery of a map, and the
// reconciler may deliver the map before the original request does.
func (l *Leader) attachRequestID(ctx context.Context, v cluster.Version) context.Context {
	if r := l.newestRequest.Load(); r != nil && r.version == v {
		return rpc.WithRequestID(ctx, r.id)
	}
	return ctx
}
