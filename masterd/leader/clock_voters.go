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
	"rolekey/masterd/stall"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// refusalPause is how long watchClocks waits, after a voter has rejected this master's time, before it
// queries the voters' clocks. The delay limits the rate of these queries, and gives a clock correction
// time to reach all machines.
const refusalPause = time.Second

// requestSignature calls Nodes.Sign, and wakes watchClocks if the voter refuses to sign because its
// clock disagrees.
func (l *Leader) requestSignature(ctx context.Context, voter cluster.NodeID, req rpc.SignRequest) ([]candmap.Signature, error) {
	sigs, err := l.cfg.Nodes.Sign(ctx, voter, req)
	if stall.IsClockRefusal(err) {
		task.Poke(l.refused)
	}
	return sigs, err
}

// watchClocks compares the voters' clocks whenever a voter has rejected this master's time. It returns
// an error, which ends the term, if the voters do not accept this master's clock or if a voter with a
// better clock should take over.
func (l *Leader) watchClocks(ctx context.Context) error {
	for {
		select {
		case <-l.refused:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if err := task.Pause(ctx, refusalPause, nil); err != nil {
			return err
		}

		s := l.readClocks(ctx, l.cfg.Raft.State().HeadMap())
		if !s.IsRefused(l.cfg.Self) {
			continue
		}
		if _, found := s.FindSuccessor(); found || !l.isClockAccepted(ctx) {
			return &stall.ClockError{Readings: s.Describe()}
		}
	}
}

func (l *Leader) readClocks(ctx context.Context, next *candmap.Map) stall.ClockReadings {
	r := stall.ClockReader{Nodes: l.cfg.Nodes, Self: l.cfg.Self, Now: l.cfg.Now, State: l.cfg.Raft.State(), Limit: answerTimeout}
	return r.ReadClocks(ctx, l.cfg.Self, l.getPublishedMap().Map, next)
}

// isClockAccepted reports whether a majority of the voters accepts this master's time in a signing
// request. That is more reliable than querying their clocks: a voter whose noded is down cannot report
// its time, but its masterd still signs.
func (l *Leader) isClockAccepted(ctx context.Context) bool {
	if l.hasUnpublished() {
		return l.confirmClock(ctx, answerTimeout, l.now()) == nil
	}
	_, err := l.makeBeacon(ctx, answerTimeout)
	return err == nil || errors.Is(err, signer.ErrClockOnly)
}

// CheckVoterClocks returns an error if the voters' clocks differ so much that no master could publish a
// change. It queries the clocks on every call, because one may have been set since the last beacon.
func (l *Leader) CheckVoterClocks(ctx context.Context) error {
	if s := l.readClocks(ctx, l.cfg.Raft.State().HeadMap()); s.IsBlocked(l.cfg.Self) && !l.isClockAccepted(ctx) {
		return s.RefuseRequest()
	}
	return nil
}

// checkNextClocks refuses a command that removes a voter or shortens the lease, if the voters' clocks
// differ too much for the resulting map to be signed. A committed map that cannot be signed would block
// all later maps.
func (l *Leader) checkNextClocks(ctx context.Context, kind string, body any) error {
	p := state.FindPrecondition(body)
	if takesRole := p != nil && len(p.RaftVoters) > 0; !takesRole && kind != state.KindParamsChange {
		return nil
	}

	held := l.getPublishedMap()
	next := l.previewMap(kind, body)
	if next == nil || (next.Lease() >= held.Lease() && slices.Equal(listVoters(next), listVoters(held.Map))) {
		return nil
	}

	if s := l.readClocks(ctx, next); s.IsBlocked(l.cfg.Self) {
		return cluster.Errorf(cluster.CodeConflict,
			"This change is not made, because no majority of the voters would agree on the time after it: %s", s.Describe()).
			WithHint(stall.RevokeDespiteClocksHint)
	}
	return nil
}

// previewMap returns the map that a command would produce, without committing the command. It returns
// nil if the command produces no map or would be refused.
func (l *Leader) previewMap(kind string, body any) *candmap.Map {
	c, err := state.Propose(l.cfg.Raft.State(), kind, body, state.Meta{Time: l.now()})
	if err != nil {
		return nil
	}
	m, err := candmap.DecodeMap(c.Map)
	if err != nil {
		return nil
	}
	return m
}
