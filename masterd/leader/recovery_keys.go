package leader

import (
	"context"
	"maps"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// ReplaceRecovery replaces the recovery keys, which takes two calls. The first call, with an empty
// r.Payload, returns an unsigned map that lists the new keys. The second call supplies the signatures
// of the old recovery keys on that map, and commits it.
func (l *Leader) ReplaceRecovery(ctx context.Context, r *rpc.RecoveryKeysRequest) (rpc.RecoveryKeysReply, error) {
	st := l.cfg.Raft.State()
	meta := state.Meta{Time: candmap.Stamp(l.now()), Actor: "gnt-cluster recovery-key", RequestID: rpc.NewRequestID()}
	reply := rpc.RecoveryKeysReply{Former: st.Recovery, Issued: meta.Time, Missed: []cluster.Name{}}

	if len(r.Payload) == 0 {
		var err error
		reply.WantsRecipients = true
		reply.Payload, err = state.OfferRecovery(st, r.Recovery, meta)
		return reply, err
	}

	meta.Time = r.Issued // use the time of the first call, since it is part of the signed map
	result, o, err := l.Change(ctx, state.KindRecoveryChange,
		state.RecoveryChange{Recovery: r.Recovery, Signatures: r.Signatures, Recipients: r.Recipients}, meta)
	if err != nil {
		return reply, err
	}

	reply.Version, reply.Hash = result.Version, result.Hash
	reply.Revoked = slices.Sorted(maps.Keys(st.FindEndedLogins(l.now(), r.Recipients...)))
	for _, id := range o.missed {
		if n := l.cfg.Raft.State().Node(id); n != nil {
			reply.Missed = append(reply.Missed, n.Name)
		}
	}
	return reply, nil
}
