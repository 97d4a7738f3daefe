package leader

import (
	"context"
	"errors"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/wake"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// commitCommand proposes a command, and writes to the audit log who asked for it and what it
// changed. The command gets the present time unless meta names one.
func (l *Leader) commitCommand(ctx context.Context, kind string, body any, meta state.Meta) (state.Result, error) {
	if meta.Actor == selfActor && changesAuthority(body) {
		if err := l.checkOwnNoded(ctx); err != nil {
			return state.Result{}, err
		}
	}

	if p := state.FindPremise(body); p != nil && len(p.RaftVoters) > 0 {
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
	meta.Person = audit.CallerOf(ctx).Person

	before := l.cfg.Raft.State()
	if err := l.checkOldDate(ctx, before, meta.Time); err != nil {
		return state.Result{}, err
	}

	meta.Running = l.running.readTotal(before)
	result, err := l.proposeCommand(ctx, kind, body, meta)
	l.noteRequest(result.Version, meta.RequestID)
	if !result.Version.IsZero() {
		wake.Poke(l.rootKeys.changed)
	}

	isRepeated := meta.Actor == selfActor || errors.Is(err, state.ErrOutdated) // by masterd itself, if it fails
	if err == nil || !isRepeated {
		c := committed{before: before, after: l.cfg.Raft.State(), kind: kind, body: body, result: result}
		for _, e := range c.buildEvents() {
			e.Caller = audit.Caller{Actor: meta.Actor, Person: meta.Person, Remote: audit.CallerOf(ctx).Remote, RequestID: meta.RequestID}
			if err != nil {
				e = e.Of(err)
			}
			l.cfg.Audit.Write(e)
		}
	}
	return result, err
}

// pinChange is a command that changes the pins of certificates.
type pinChange interface {
	Current(*state.State) (any, error)
}

var _, _ pinChange = state.NodeCerts{}, state.NodesCerts{}

// proposeCommand proposes a command to raft. Changes of certificates are proposed one at a time,
// and computed from the keys that the state lists at that moment: see state.NodeCerts. The
// next one must see the result, so proposeCommand waits for it even if the caller leaves.
func (l *Leader) proposeCommand(ctx context.Context, kind string, body any, meta state.Meta) (state.Result, error) {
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

// selfActor is the actor of commands that the master gives by itself.
const selfActor = state.SelfActor

// mapRequest is the request that led to a map.
type mapRequest struct {
	version cluster.Version
	id      string
}

// noteRequest remembers the request of a command that has yielded a map.
func (l *Leader) noteRequest(v cluster.Version, id string) {
	if !v.IsZero() {
		l.newestRequest.Store(&mapRequest{v, id})
	}
}

// nameRequest returns a context whose calls have the ID of the request that led to a map, if this master
// remembers it. The reconciler may deliver a map sooner than that request does, and a node's audit log
// names the delivery that came first.
func (l *Leader) nameRequest(ctx context.Context, v cluster.Version) context.Context {
	if r := l.newestRequest.Load(); r != nil && r.version == v {
		return rpc.WithRequestID(ctx, r.id)
	}
	return ctx
}
