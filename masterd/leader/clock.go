package leader

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/signer"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// clock provides the timestamps for maps and beacons. No voter signs a map that is dated in the future,
// so a majority of the voters must confirm the clock, by signing a beacon, before anything is
// committed. If the wall clock jumps after that, clock ignores the jump and counts on from the
// confirmed time with the monotonic clock.
type clock struct {
	wall func() time.Time

	mu sync.Mutex
	at time.Time // the time that the voters last confirmed; zero if they have not yet
	on time.Time // local time of that confirmation, with a monotonic reading
}

func newClock(wall func() time.Time) *clock { return &clock{wall: wall} }

// maxClockDrift is the largest deviation from the expected time at which readTime still uses the wall
// clock. The expected time is the last time that the voters accepted, plus the time elapsed since. So
// readTime adopts slow corrections of the wall clock, but not jumps.
const maxClockDrift = candmap.MaxSkew / 2

// readTime returns the wall clock's time. If the wall clock has jumped since the voters last confirmed
// it, readTime returns the confirmed time plus the time elapsed since then.
func (c *clock) readTime() time.Time { return c.listTimes()[0] }

// listTimes returns the possible current times. Normally that is just the wall clock's time. If the
// wall clock has jumped since the voters confirmed it, the result is the time without the jump,
// followed by the wall clock's time. Either may be right, because the jump may have corrected a clock
// that was wrong when it was confirmed.
func (c *clock) listTimes() []time.Time {
	wall := c.wall()
	c.mu.Lock()
	defer c.mu.Unlock()
	if run := c.at.Add(time.Since(c.on)); !c.at.IsZero() && wall.Sub(run).Abs() > maxClockDrift {
		return []time.Time{run, wall}
	}
	return []time.Time{wall}
}

// noteConfirmed records that a majority of the voters agrees that the current time is t.
func (c *clock) noteConfirmed(t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at = t
	c.on = time.Now()
}

// checkConfirmed returns an error if the voters have never confirmed the clock, or last did so more
// than limit ago.
func (c *clock) checkConfirmed(limit time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.at.IsZero() || time.Since(c.on) > limit {
		return cluster.Errorf(cluster.CodeNoQuorum, "a majority of the voters has not confirmed this master's clock for %s", limit).
			WithHint("compare the clocks of the candidates, and see that a majority of them is up")
	}
	return nil
}

// confirmClock asks the voters whether their clocks agree with the argument now. If so, it records that
// time as confirmed. A majority must agree in each of these groups: the voters in the published map,
// the voters in the committed state, and any groups in the parameter also.
//
// To ask, confirmClock has the voters sign a beacon for the newest committed map, and discards the
// signatures. A beacon for the published map could be refused whatever its time: the voters may have
// signed a newer map, or evicted the master listed in the published map.
func (l *Leader) confirmClock(ctx context.Context, limit time.Duration, now time.Time, also ...[]cluster.NodeID) error {
	st := l.cfg.Raft.State()
	began := time.Now()
	head := st.Head()
	b := candmap.Beacon{Cluster: st.Cluster.UUID, Epoch: head.Version.Epoch, Version: head.Version.Version, Map: head.Hash, Time: candmap.Stamp(now)}
	payload, err := b.Encode()
	if err != nil {
		return err
	}

	req := rpc.SignRequest{PayloadType: candmap.BeaconType, Version: head.Version, Hash: head.Hash, Payload: payload, Term: l.cfg.Raft.Term()}
	if err := l.awaitClockQuorum(ctx, limit, req, append(also, listVoters(l.getPublishedMap().Map), st.Voters())); err != nil {
		return err
	}

	l.clock.noteConfirmed(b.Time.Add(time.Since(began)))
	return nil
}

// agreeOnTime checks that a majority of the given future voters agrees with this master's clock.
// Otherwise they would not sign the map that makes them voters. It retries once, because a node that
// has just received the raft log may not know yet that the newest map is committed.
func (l *Leader) agreeOnTime(ctx context.Context, voters []cluster.NodeID) error {
	if l.confirmClock(ctx, beaconTimeout, l.now(), voters) == nil {
		return nil
	}
	l.cfg.Raft.Kick()
	if err := task.Pause(ctx, publishPause, nil); err != nil {
		return err
	}
	return l.confirmClock(ctx, beaconTimeout, l.now(), voters)
}

// awaitClockQuorum sends the beacon signing request req to the nodes in all groups. It returns nil as
// soon as a majority of each group agrees with the beacon's time, and an error if that does not happen
// within limit.
func (l *Leader) awaitClockQuorum(ctx context.Context, limit time.Duration, req rpc.SignRequest, groups [][]cluster.NodeID) error {
	voters := slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(groups...)), state.CompareID))
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	sign := func(ctx context.Context, v cluster.NodeID) ([]candmap.Signature, error) {
		return l.requestSignature(ctx, v, req)
	}

	agreed := map[cluster.NodeID]bool{}
	errs := []error{cluster.Errorf(cluster.CodeNoQuorum, "a majority of the voters did not confirm this master's clock")}
	for a := range task.Stream(ctx, voters, sign) {
		if a.Err != nil && !errors.Is(a.Err, signer.ErrClockOnly) {
			errs = append(errs, a.Err)
			continue
		}

		agreed[a.Item] = true
		if !slices.ContainsFunc(groups, func(g []cluster.NodeID) bool { return !hasMajority(g, agreed) }) {
			return nil
		}
	}

	return errors.Join(errs...)
}

// hasMajority reports whether more than half of a group agrees.
func hasMajority(group []cluster.NodeID, agreed map[cluster.NodeID]bool) bool {
	n := 0
	for _, id := range group {
		if agreed[id] {
			n++
		}
	}
	return n > len(group)/2
}
