package mapsync

import (
	"context"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
)

// Trust finds and accepts a map whose hash the local administrator has confirmed. A node needs this
// when it cannot rely on signatures: the voters changed while it was offline for longer than the trust
// period, or the map on its disk is damaged. The hash authenticates the map, and the map authenticates
// its roster, so any node may provide them.
func (f *Feed) Trust(ctx context.Context, hash cluster.Digest) (reply rpc.TrustReply, err error) {
	reply.Previous = f.cfg.Keeper.View().At()
	delivery, end := f.expectMap(hash)
	defer end()

	var ack candmap.Ack
	switch got, ferr := f.findMap(ctx, hash); {
	case ferr != nil && !mayExist(ferr) && !f.wasDelivered(hash):
		return reply, ferr
	case ferr != nil:
		var ok bool
		if ack, ok = delivery.awaitDelivery(ctx); !ok {
			return reply, ferr
		}
	case got == nil:
		f.cfg.Keeper.Vouch()
		ack, err = f.cfg.Keeper.Deliver(ctx, nil, nil) // an empty delivery just returns the current state
	default:
		end()
		ack, err = f.takeTrusted(ctx, hash, got)
		reply.From = got.from
	}

	reply.Version = ack.Version
	reply.Fresh = f.cfg.Keeper.Fresh()
	reply.Durable = ack.Durable
	reply.Problems = ack.Problems
	return reply, err
}

// mayExist reports whether a map may exist although the search for the map failed with err. That is the
// case if nodes could not be reached or authenticated.
func mayExist(err error) bool {
	switch cluster.CodeOf(err) {
	case cluster.CodeIdentityMismatch, cluster.CodeUnavailable:
		return true
	}
	return false
}

// needsTrust reports whether a map that was refused with the given code can be accepted by running
// "noded trust".
func needsTrust(code cluster.Code) bool {
	return code == cluster.CodeTrustExpired || code == cluster.CodeMapUnconfirmed
}

// wasDelivered reports whether the hash identifies the last map that this node received but refused for
// lack of confirmation. Such a map is worth waiting for even if no node offers it. All nodes may have
// refused the map, and the master will send it again.
func (f *Feed) wasDelivered(hash cluster.Digest) bool {
	last := f.untrusted.Load()
	return last != nil && *last == hash
}

// takeTrusted puts got, a map whose hash the administrator has confirmed, in force. It then wakes the
// pull loops, which continue from that map.
func (f *Feed) takeTrusted(ctx context.Context, hash cluster.Digest, got *foundMap) (candmap.Ack, error) {
	ack, err := f.cfg.Keeper.Trust(ctx, got.env, hash, got.docs)
	if err != nil {
		return ack, err
	}
	f.refused.Store(false)
	if got.beacon != nil {
		if _, err := f.cfg.Keeper.DeliverBeacon(*got.beacon); err != nil {
			f.log.Info("the beacon that came with the trusted map was refused", zap.Error(err))
		}
	}
	f.cfg.Changed()
	return ack, nil
}

// findMap searches other nodes for the map with the given hash. It returns nil, nil if that map is
// already in force.
func (f *Feed) findMap(ctx context.Context, hash cluster.Digest) (*foundMap, error) {
	held := f.cfg.Keeper.View()
	if held.Map != nil && held.Map.Hash == hash {
		return nil, nil
	}

	saved, err := f.cfg.Store.Load()
	if err != nil {
		return nil, err
	}

	newest := held.At()
	for _, l := range saved.Links {
		if l.At.Newer(newest) {
			newest = l.At
		}
	}
	for _, l := range saved.Links {
		if l.Hash == hash && newest.Newer(l.At) {
			return nil, tooOld(l.At, newest)
		}
	}

	known := held
	if held.Map == nil {
		known = f.readRemainingView(saved)
	}
	if known.Map == nil || known.Roster == nil {
		return nil, cluster.Errorf(cluster.CodeUnavailable,
			"the map or the roster on this disk is lost, so this node knows no other node to ask").WithHint(rejoinHint)
	}

	q, err := f.newMapSearch(hash, known, newest)
	if err != nil {
		return nil, err
	}
	defer q.client.Close()

	return q.fetchByHash(ctx)
}

// readRemainingView returns the map and roster that can still be read if the current map is
// damaged. They serve only to find other nodes, and authorize nobody.
func (f *Feed) readRemainingView(saved candmap.Saved) *candmap.View {
	v := &candmap.View{}
	r, err := candmap.AssembleRoster(saved.Roster, func(d cluster.Digest) []byte {
		b, err := f.cfg.Store.Doc(d)
		if err != nil {
			return nil
		}
		return b
	})
	if err != nil {
		return v
	}
	v.Roster = r

	slices.SortFunc(saved.Links, func(a, b candmap.Link) int { return b.At.Compare(a.At) })
	for _, l := range saved.Links {
		env, err := f.cfg.Store.Link(l)
		if err != nil {
			continue
		}
		if got, err := candmap.Genesis(env, l.Hash); err == nil && got.Cluster == f.cfg.Cluster {
			v.Map = got
			break
		}
	}

	return v
}

func tooOld(at, newest cluster.Version) error {
	return cluster.Errorf(cluster.CodeMapOlder, "the map with that hash is version %s, which is older than %s that this node held last", at, newest).
		WithHint("take the hash of the newest map: gnt-cluster map on the master shows it")
}

// freshHashHint begins the hint that users get when waiting for the master's delivery has failed. The
// master delivers only its newest map, so the user's hash may be outdated.
const freshHashHint = "the hash changes with every new map, so first repeat the command with the one that gnt-cluster map shows now; if that fails, too, "

// rejoinHint is the hint of last resort for error messages: remove the node and join it again.
const rejoinHint = "take this node out and back in: gnt-node remove NAME on the master (not if this " +
	"machine is a copy of a node that runs), noded leave --yes here, and noded join - with a new join token"

// newMapSearch prepares a search for the map with the given hash. The given view is used to find and
// authenticate other nodes. It holds the map and roster in force, or what could be read from a damaged
// disk. A map older than the given version is refused.
func (f *Feed) newMapSearch(hash cluster.Digest, known *candmap.View, newest cluster.Version) (*mapSearch, error) {
	client, err := f.cfg.Connect(known)
	if err != nil {
		return nil, fmt.Errorf("ask for map: %w", err)
	}
	return &mapSearch{hash: hash, known: known, newest: newest, self: f.cfg.Self, client: client, rosterLock: make(chan struct{}, 1)}, nil
}
