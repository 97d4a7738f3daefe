package leader

import (
	"context"
	"slices"
	"time"

	"rolekey/internal/times"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// replaceMisdated commits the newest map again, with the right time, if a wrong clock dated it,
// or a beacon, into the future. The voters do not sign such a map until that time has come, and
// after such a beacon the nodes ignore all times before it. Both end with the new map.
func (l *Leader) replaceMisdated(ctx context.Context) { l.replaceIfAhead(ctx, l.findHarmlessLead()) }

// minCorrection is how much earlier a map must be dated for nodes to take it as a correction.
const minCorrection = 2 * candmap.MaxSkew

// findHarmlessLead returns how far a time may be ahead of this master's because the clock of the
// master before it was faster. Such a time is corrected only if a voter or a node cannot go on.
func (l *Leader) findHarmlessLead() time.Duration {
	st := l.cfg.Raft.State()
	return clocks.FindAllowance(st.FeatureLevel, st.HeadMap().Lease()) + candmap.MaxSkew
}

func (l *Leader) replaceIfAhead(ctx context.Context, limit time.Duration) {
	if l.isMisdated(limit, l.clock.listTimes()...) {
		l.replaceMap(ctx, func() bool { return l.isMisdated(limit, l.now()) })
	}
}

// isMisdated reports whether the newest map is more than limit ahead of one of these times, or the
// newest time that was heard since it was published.
func (l *Leader) isMisdated(limit time.Duration, readings ...time.Time) bool {
	newest := l.cfg.Raft.State().HeadMap().Issued
	if !l.hasUnpublished() {
		newest = times.PickLater(newest, l.cfg.Keeper.Lease().Last())
	}
	return slices.ContainsFunc(readings, func(now time.Time) bool { return newest.Sub(now) > limit })
}

// belief records that a map was replaced because a node had heard a time in the future.
type belief struct {
	at     time.Time // with a monotonic reading
	helped bool      // the node has reported a right time since
}

// replaceForNodes does the same for nodes that heard a time in the future before this term
// began. So that a node cannot keep the master busy, it is believed again only if the last map
// has helped it, and a lease has passed.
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
		last, wasBelieved := l.believed[n.UUID]
		isCredible := !wasBelieved || (last.helped && time.Since(last.at) >= held.Lease())
		switch {
		case isStuck && isCredible:
			stuck = append(stuck, n.UUID)
		case !isStuck && wasBelieved:
			l.believed[n.UUID] = belief{at: last.at, helped: true}
		}
	}

	if len(stuck) == 0 || !l.replaceMap(ctx, func() bool { return true }) {
		return
	}
	for _, id := range stuck {
		l.believed[id] = belief{at: time.Now()}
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
		_, err = l.commitCommand(ctx, state.KindSetMaster, state.SetMaster{Node: l.cfg.Self, Anew: anew},
			state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()})
	}
	if err != nil && ctx.Err() == nil {
		l.cfg.Log.Warn("a map with a time in the future is not replaced yet", zap.Error(err))
	}
	return err == nil
}
