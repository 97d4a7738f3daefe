package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/signer"
	"rolekey/masterd/stall"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// publishPause is the delay before the voters are asked again for signatures.
const publishPause = 200 * time.Millisecond

// Change commits one command and publishes the resulting map, if there is one. If an error occurs after
// the commit, the command stays committed, and this master or the next one publishes the map later. If
// ctx is canceled, Change returns, but the publication continues in the background.
func (l *Leader) Change(ctx context.Context, kind string, body any, meta state.Meta) (state.Result, Outcome, error) {
	if err := l.checkClock(ctx); err != nil {
		return state.Result{}, Outcome{}, err
	}
	if err := l.checkNextClocks(ctx, kind, body); err != nil {
		return state.Result{}, Outcome{}, err
	}

	before := l.cfg.Keeper.View().Roster
	if addsNewNode(body) {
		l.joinDeliveries.waiting.Add(1)
		defer l.joinDeliveries.waiting.Add(-1)
	}

	result, err := l.commitCommand(ctx, kind, body, meta)
	if err != nil {
		return result, Outcome{}, err
	}
	if result.Version.IsZero() {
		return result, Outcome{}, nil
	}

	// Notify the followers of the commit right away, because a voter signs only maps that it has
	// applied.
	l.push.startBackground(func() { l.cfg.Raft.AnnounceCommit(l.term) })
	o, err := l.publishMap(ctx, result.Version, meta.RequestID, addsNewNode(body), before)
	return result, o, stall.SetOutcome(err,
		"the change is committed, and takes effect when a majority agrees with a master's clock")
}

// checkClock returns an error unless a majority of the voters has confirmed this master's clock. It
// asks them again only if the last confirmation is older than a lease, or the wall clock has jumped
// since. The check keeps the master from committing a map dated in the future, which no voter would
// sign and which would block all later maps.
func (l *Leader) checkClock(ctx context.Context) error {
	unconfirmed := l.clock.checkConfirmed(l.getPublishedMap().Lease())
	// listTimes returns two times if the wall clock has jumped since the confirmation.
	isTrusted := unconfirmed == nil && len(l.clock.listTimes()) == 1
	if isTrusted {
		return nil
	}
	_, err := l.makeBeacon(ctx, beaconTimeout)
	if err != nil && !errors.Is(err, signer.ErrClockOnly) {
		return cmp.Or(unconfirmed, err)
	}
	return nil
}

// publishMap collects the missing signatures for all committed maps up to v, and delivers the newest
// map to all nodes. It returns when the online nodes have answered or failed, but normally does not
// wait for nodes that keep failing or answering slowly. If ctx is done earlier, it returns and the
// publication continues in the background.
//
// The argument request is the request ID to send with the map. The flag isJoin is true if the map
// only adds a new node. The argument before is the roster as it was prior to that change.
func (l *Leader) publishMap(
	ctx context.Context, v cluster.Version, request string, isJoin bool, before *candmap.Roster,
) (Outcome, error) {
	var o Outcome
	var err error
	ended := make(chan struct{})

	l.signing.Add(1)
	started := l.push.startBackground(func() {
		defer close(ended)

		term := rpc.WithRequestID(l.term, request)
		var d delivery
		err = l.push.containPanic(func() (err error) {
			d, err = l.signMaps(term, v)
			return err
		})
		l.signing.Add(-1)
		if err != nil {
			return
		}

		// Return a panic as an error. Otherwise the caller would take the empty outcome to mean that no
		// node missed the map.
		err = l.push.containPanic(func() error {
			if isJoin {
				o = l.deliverJoin(term, v, before)
			} else {
				o = l.push.deliverToAll(term, d, nil)
			}
			return nil
		})
		l.announceIfMissed(o)
	})
	if !started {
		return Outcome{}, errClosing
	}

	select {
	case <-ended:
		return o, err
	case <-ctx.Done():
		return Outcome{}, context.Cause(ctx)
	}
}

// announceIfMissed requests an immediate beacon if a node has not confirmed a new map and may be
// running. It must be called after the first attempt to send each map to the nodes.
//
// The other nodes may be able to notify that node by gossip, but gossip carries only beacons. The other
// nodes need a new beacon for this, because they dropped the previous one when they got the new map.
func (l *Leader) announceIfMissed(o Outcome) {
	if slices.ContainsFunc(o.missed, l.mayBeServing) {
		l.requestBeacon()
	}
}

// mayBeServing reports whether a node may be accepting calls. It is false for a new node that may still
// be waiting for the reply to its join request.
func (l *Leader) mayBeServing(id cluster.NodeID) bool {
	n := l.cfg.Raft.State().Node(id)
	return n == nil || n.Joined || n.Incarnation > 1 || !l.push.contacts.getContact(id).At.IsZero()
}

// signMaps collects the signatures for all committed maps up to v, and returns the newest map ready for
// sending. It skips a map that was dated in the future and has been replaced by a later map.
//
// The lock l.publishing ensures that signatures are collected for one map at a time. The maps are sent
// outside this lock, possibly several at once, so that a slow node does not delay the next map.
func (l *Leader) signMaps(ctx context.Context, v cluster.Version) (delivery, error) {
	select {
	case l.publishing <- struct{}{}:
	case <-ctx.Done():
		return delivery{}, context.Cause(ctx)
	}
	defer func() { <-l.publishing }()

	before := l.cfg.Keeper.View().Roster
	for v.Newer(l.getPublishedMap().At()) {
		e, replaced, ok := l.findNextMap()
		if !ok {
			break
		}

		if err := l.restoreTrust(ctx, e); err != nil {
			return delivery{}, err
		}
		if err := l.signMap(ctx, e, replaced); err != nil {
			return delivery{}, err
		}
	}

	task.Poke(l.signed)
	return l.buildDelivery(before), nil
}

// buildDelivery prepares the published map for sending to the nodes. The parameter before is the
// previous roster. The result includes the documents of the current roster that the previous roster
// lacks.
func (l *Leader) buildDelivery(before *candmap.Roster) delivery {
	held := l.getPublishedMap()
	d := delivery{env: held.Envelope, at: held.At()}
	d.nodes, d.offline, d.docs = l.listTargets(before)
	roster := l.cfg.Raft.State().Roster()
	d.change = before.ChangeTo(roster)
	d.moved = listMoved(before, roster)
	l.push.noteRosterChange(roster.Hash(), d.change)
	return d
}

// listMoved returns the nodes whose addresses differ between two rosters. The older roster may be nil.
// A node that was added again is left out, because it starts to answer only after the map with the
// newer roster is published.
func listMoved(before, after *candmap.Roster) (moved []cluster.NodeID) {
	if before == nil {
		return nil
	}
	for _, n := range after.Nodes() {
		old := before.Node(n.UUID)
		sameInstallation := old != nil && old.Incarnation == n.Incarnation
		if sameInstallation && !slices.Equal(old.Addresses, n.Addresses) {
			moved = append(moved, n.UUID)
		}
	}
	return moved
}

// findNextMap returns the oldest committed map that still has to be published. A map that was dated in
// the future may have been replaced by a later map. Such maps are skipped, and returned as the second
// result. ok is false if there is nothing to publish.
func (l *Leader) findNextMap() (e state.ChainEntry, replaced []state.ChainEntry, ok bool) {
	st := l.cfg.Raft.State()
	for _, e := range st.After(l.getPublishedMap().At()) {
		if !st.Replaced(e) {
			return e, replaced, true
		}
		replaced = append(replaced, e)
	}
	return state.ChainEntry{}, replaced, false
}

// signMap collects signatures for the committed map e, retrying until it has enough, and puts the
// signed map into this node's map store. The argument replaced lists the future-dated maps that e
// supersedes. The voters of these maps must sign too, because some nodes may hold one of those maps. If
// e itself is replaced in the meantime, signMap returns nil without storing e.
func (l *Leader) signMap(ctx context.Context, e state.ChainEntry, replaced []state.ChainEntry) error {
	m, err := candmap.DecodeMap(e.Payload)
	if err != nil {
		return err
	}

	held := l.getPublishedMap()
	l.push.contacts.notePublished(cluster.PickLater(held.Issued, l.cfg.Keeper.Lease().Last()).Add(held.Lease()))

	env := candmap.MapEnvelope(e.Payload, e.Recovery...)
	req := rpc.SignRequest{PayloadType: env.PayloadType, Version: e.Version, Hash: e.Hash, Term: l.cfg.Raft.Term()}

	signing := []*candmap.Map{held.Map, m}
	for _, r := range replaced {
		old, err := candmap.DecodeMap(r.Payload)
		if err != nil {
			return err
		}
		signing = append(signing, old)
	}

	for {
		if !e.Version.Newer(l.getPublishedMap().At()) {
			return nil // an earlier master published the map, and another node has passed it on to this one
		}
		if l.cfg.Raft.State().Replaced(e) {
			return nil
		}

		env, err = collectSignatures(ctx, l.requestSignature, listVoters(signing...), listSigners(signing), env, req)
		if err == nil {
			break
		}

		l.cfg.Log.Warn("no majority has signed the map yet", zap.Stringer("version", e.Version), zap.Error(err))
		if stall.IsClockRefusal(err) {
			l.replaceIfAhead(ctx, minCorrection)
		}
		if err := task.Pause(ctx, publishPause, nil); err != nil {
			return fmt.Errorf("publish map %s: %w", e.Version, err)
		}
	}

	err = l.keepSigned(ctx, env)
	if err == nil && m.Lease() < held.Lease() {
		l.requestBeacon()
	}
	if errors.Is(err, candmap.ErrKnown) {
		return nil
	}
	return err
}

// listTargets returns the online and the offline nodes to which a map is delivered, and the
// roster documents that are not in the previous roster.
func (l *Leader) listTargets(before *candmap.Roster) (ids, offline []cluster.NodeID, docs [][]byte) {
	st := l.cfg.Raft.State()
	for _, n := range st.SortedNodes() {
		if n.Flags.Offline {
			offline = append(offline, n.UUID)
		} else {
			ids = append(ids, n.UUID)
		}
	}

	for digest, doc := range st.Roster().Docs() {
		if before == nil || before.Docs()[digest] == nil {
			docs = append(docs, doc)
		}
	}
	return ids, offline, docs
}
