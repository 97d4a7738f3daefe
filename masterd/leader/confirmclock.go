package leader

import (
	"context"
	"errors"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/signer"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// confirmClock has the voters compare their clocks with a time, and notes that time if they
// agree. It needs a majority of those who must sign the next map, and of each group in also.
// They sign no beacon for the map in force if they have signed a newer one, or if it names a
// master whom they evicted. So they are asked about the newest committed map, and what they
// sign is not used.
func (l *Leader) confirmClock(ctx context.Context, limit time.Duration, now time.Time, also ...[]cluster.NodeID) error {
	st, began := l.cfg.Raft.State(), time.Now()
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
	agreed, errs := map[cluster.NodeID]bool{}, []error{cluster.Errorf(cluster.CodeNoQuorum, "a majority of the voters did not confirm this master's clock")}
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
