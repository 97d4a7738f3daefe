package leader

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// replaceMisdated commits the newest map again, with the right time, if a wrong clock dated it,
// or a beacon, into the future. The voters do not sign such a map until that time has come, and
// after such a beacon the nodes ignore all times before it. Both end with the new map.
func (l *Leader) replaceMisdated(ctx context.Context) {
	if l.isMisdated(l.clock.listTimes()...) {
		l.replaceMap(ctx, func() bool { return l.isMisdated(l.now()) })
	}
}

// isMisdated reports whether the newest map is ahead of one of these times, or the newest time that
// was heard since it was published.
func (l *Leader) isMisdated(times ...time.Time) bool {
	newest := l.cfg.Raft.State().HeadMap().Issued
	if !l.hasUnpublished() {
		newest = pickLater(newest, l.cfg.Keeper.Lease().Last())
	}
	return slices.ContainsFunc(times, func(now time.Time) bool { return isAhead(newest, now) })
}

// isAhead reports whether a time is ahead of another by more than two clocks may differ.
func isAhead(t, now time.Time) bool { return t.After(now.Add(2 * candmap.MaxSkew)) }

// replaceForNodes does the same for nodes that heard a time in the future before this term
// began. It believes each node once, so that a node cannot keep the master busy.
func (l *Leader) replaceForNodes(ctx context.Context) {
	held, now := l.getPublishedMap(), l.now()
	if l.hasUnpublished() {
		return
	}
	var stuck []cluster.NodeID
	for _, n := range l.cfg.Raft.State().SortedNodes() {
		c := l.push.contacts.getContact(n.UUID)
		if c.Ack.Version == held.At() && isAhead(c.leaseUntil.Add(-held.Lease()), now) && !l.believed[n.UUID] {
			stuck = append(stuck, n.UUID)
		}
	}
	if len(stuck) == 0 || !l.replaceMap(ctx, func() bool { return true }) {
		return
	}
	for _, id := range stuck {
		l.believed[id] = true
	}
}

// replaceMap commits a map with the present time, if that is still necessary when a majority has
// confirmed the clock. It returns whether it did.
func (l *Leader) replaceMap(ctx context.Context, necessary func() bool) bool {
	st := l.cfg.Raft.State()
	anew := st.FeatureLevel >= state.LevelLeaders
	if !anew && st.Master == l.cfg.Self {
		return false // older releases know no new map without a change
	}
	err := l.checkClock(ctx)
	if err == nil && !necessary() {
		return false
	}
	if err == nil {
		l.cfg.Log.Warn("a wrong clock dated the newest map, or a beacon, into the future; a new map replaces it")
		_, err = l.commitCommand(ctx, state.KindSetMaster, state.SetMaster{Node: l.cfg.Self, Anew: anew}, state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()})
	}
	if err != nil && ctx.Err() == nil {
		l.cfg.Log.Warn("a map with a time in the future is not replaced yet", zap.Error(err))
	}
	return err == nil
}
