package leader

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// replaceMisdated commits the newest map again with the correct time, if a wrong clock dated that map
// or a beacon in the future. The new map solves two problems. The voters refuse to sign a future-dated
// map until its time has come. And after a future-dated beacon, the nodes ignore all earlier
// timestamps.
func (l *Leader) replaceMisdated(ctx context.Context) { l.replaceIfAhead(ctx, l.findHarmlessLead()) }

// minCorrection is how far a new map's time must go back for the nodes to treat it as the correction of
// a wrong clock.
const minCorrection = 2 * candmap.MaxSkew

// findHarmlessLead returns the tolerance for maps and beacons that are dated ahead of this master's
// clock. A lead up to this size may merely mean that the previous master's clock ran ahead. Such a
// timestamp is corrected only if it blocks a voter or a node.
func (l *Leader) findHarmlessLead() time.Duration {
	st := l.cfg.Raft.State()
	return clocks.FindAllowance(st.FeatureLevel, st.HeadMap().Lease()) + candmap.MaxSkew
}

func (l *Leader) replaceIfAhead(ctx context.Context, limit time.Duration) {
	if l.isMisdated(limit, l.clock.listTimes()...) {
		l.replaceMap(ctx, func() bool { return l.isMisdated(limit, l.now()) })
	}
}

// isMisdated reports whether the newest committed map is dated in the future: ahead of any of the clock
// readings by more than the given limit. If that map is already published, the latest timestamp
// received since, such as that of a beacon, is checked too.
func (l *Leader) isMisdated(limit time.Duration, readings ...time.Time) bool {
	newest := l.cfg.Raft.State().HeadMap().Issued
	if !l.hasUnpublished() {
		newest = cluster.PickLater(newest, l.cfg.Keeper.Lease().Last())
	}
	return slices.ContainsFunc(readings, func(now time.Time) bool { return newest.Sub(now) > limit })
}

// mapReplacement records that the master replaced the map because a node claimed to have received a timestamp
// in the future.
type mapReplacement struct {
	at     time.Time // when the map was replaced, with a monotonic reading
	helped bool      // the node has reported a plausible lease expiry since then
}

// replaceForNodes commits the newest map again with the correct time, if a node's lease shows that the
// node received a future-dated map or beacon before this term began. A node must not be able to keep
// the master busy in this way. So the same node can trigger another replacement only if the previous
// replacement corrected its lease, and a lease period has passed.
func (l *Leader) replaceForNodes(ctx context.Context) {
	held := l.getPublishedMap()
	now := l.now()
	harmless := l.findHarmlessLead()
	if l.hasUnpublished() {
		return
	}

	var stuck []cluster.NodeID
	for _, n := range l.cfg.Raft.State().SortedNodes() {
		c := l.push.contacts.getContact(n.UUID)
		if c.Ack.Version != held.At() {
			continue
		}

		lead := c.leaseUntil.Add(-held.Lease()).Sub(now)
		isStuck := lead > harmless || (lead > minCorrection && !c.Ack.Fresh)
		last, wasBelieved := l.replacedFor[n.UUID]
		isCredible := !wasBelieved || (last.helped && time.Since(last.at) >= held.Lease())
		switch {
		case isStuck && isCredible:
			stuck = append(stuck, n.UUID)
		case !isStuck && wasBelieved:
			l.replacedFor[n.UUID] = mapReplacement{at: last.at, helped: true}
		}
	}

	if len(stuck) == 0 || !l.replaceMap(ctx, func() bool { return true }) {
		return
	}
	for _, id := range stuck {
		l.replacedFor[id] = mapReplacement{at: time.Now()}
	}
}

// replaceMap commits a new map with the current time, and reports whether it did. It first makes sure
// that a majority of the voters has confirmed the clock, and then commits only if necessary() returns
// true.
func (l *Leader) replaceMap(ctx context.Context, necessary func() bool) bool {
	st := l.cfg.Raft.State()
	anew := st.FeatureLevel >= state.LevelLeaders
	if !anew && st.Master == l.cfg.Self {
		return false // at this level, the state produces no new map unless its content changes
	}

	err := l.checkClock(ctx)
	if err == nil && !necessary() {
		return false
	}

	if err == nil {
		l.cfg.Log.Warn("a wrong clock dated the newest map, or a beacon, into the future; a new map replaces it")
		_, err = l.commitCommand(ctx, state.KindSetMaster, state.SetMaster{Node: l.cfg.Self, Anew: anew},
			state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()})
	}
	if err != nil && ctx.Err() == nil {
		l.cfg.Log.Warn("a map with a time in the future is not replaced yet", zap.Error(err))
	}
	return err == nil
}
