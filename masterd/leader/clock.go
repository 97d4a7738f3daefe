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

// clock gives the time for maps and beacons. A majority of the voters must confirm it, by
// signing a beacon, before anything is committed: no voter signs a map with a time in the
// future. Once confirmed, the clock follows the monotonic clock if the wall clock jumps.
type clock struct {
	wall func() time.Time

	mu sync.Mutex
	at time.Time // the time that was confirmed last; zero: none
	on time.Time // when it was confirmed, with a monotonic reading
}

func newClock(wall func() time.Time) *clock { return &clock{wall: wall} }

// drift is how far the wall clock may be from the confirmed clock and still be used: readTime
// follows slow corrections, but not jumps.
const drift = candmap.MaxSkew / 2

// readTime returns the wall clock's time, unless it has jumped since a majority
// confirmed it.
func (c *clock) readTime() time.Time { return c.listTimes()[0] }

// listTimes returns the result of readTime, and then the wall clock's time if that has jumped. The
// jump may have corrected a clock that was wrong when it was confirmed.
func (c *clock) listTimes() []time.Time {
	wall := c.wall()
	c.mu.Lock()
	defer c.mu.Unlock()
	if run := c.at.Add(time.Since(c.on)); !c.at.IsZero() && wall.Sub(run).Abs() > drift {
		return []time.Time{run, wall}
	}
	return []time.Time{wall}
}

// noteConfirmed notes that a majority has confirmed a clock that shows t at this moment.
func (c *clock) noteConfirmed(t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at = t
	c.on = time.Now()
}

// checkConfirmed fails if no majority has confirmed the clock within the limit.
func (c *clock) checkConfirmed(limit time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.at.IsZero() || time.Since(c.on) > limit {
		return cluster.Errorf(cluster.CodeNoQuorum, "a majority of the voters has not confirmed this master's clock for %s", limit).
			WithHint("compare the clocks of the candidates, and see that a majority of them is up")
	}
	return nil
}

// confirmClock has the voters compare their clocks with a time, and notes that time if they
// agree. It needs a majority of those who must sign the next map, and of each group in also.
// They sign no beacon for the map in force if they have signed a newer one, or if it names a
// master whom they evicted. So they are asked about the newest committed map, and what they
// sign is not used.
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

// agreeOnTime has a majority of the next voters confirm the clock. Otherwise they would not sign the
// map that gives them a vote. A node that has just got the log may not know yet that the newest map
// is committed, and so is asked again.
func (l *Leader) agreeOnTime(ctx context.Context, voters []cluster.NodeID) error {
	if l.confirmClock(ctx, beaconTimeout, l.now(), voters) == nil {
		return nil
	}
	l.cfg.Raft.Kick()
	if err := task.Pause(ctx, publishPause); err != nil {
		return err
	}
	return l.confirmClock(ctx, beaconTimeout, l.now(), voters)
}

// awaitClockQuorum asks the nodes in all groups to sign a beacon, and returns when a majority of each
// group agrees with its time.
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
