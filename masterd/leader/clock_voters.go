package leader

import (
	"context"
	"errors"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/masterd/internal/voterclocks"
	"rolekey/masterd/signer"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// refusalPause is the time from a voter's refusal until the clocks are read. It limits the readings,
// and lets a correction reach all machines.
const refusalPause = time.Second

// requestSignature is Nodes.Sign. It tells watchClocks if the voter refuses the time.
func (l *Leader) requestSignature(ctx context.Context, voter cluster.NodeID, req rpc.SignRequest) ([]candmap.Signature, error) {
	sigs, err := l.cfg.Nodes.Sign(ctx, voter, req)
	if voterclocks.IsRefusal(err) {
		wake.Poke(l.refused)
	}
	return sigs, err
}

// watchClocks returns when this master cannot work with its clock, or should give way to a voter
// with a better one.
func (l *Leader) watchClocks(ctx context.Context) error {
	for {
		select {
		case <-l.refused:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if err := task.Pause(ctx, refusalPause); err != nil {
			return err
		}
		s := l.readClocks(ctx, l.cfg.Raft.State().HeadMap())
		if !s.IsRefused(l.cfg.Self) {
			continue
		}
		if _, found := s.FindSuccessor(); found || !l.isClockAccepted(ctx) {
			return &voterclocks.Error{Readings: s.Describe()}
		}
	}
}

func (l *Leader) readClocks(ctx context.Context, next *candmap.Map) voterclocks.Survey {
	r := voterclocks.Reader{Nodes: l.cfg.Nodes, Self: l.cfg.Self, Now: l.cfg.Now, State: l.cfg.Raft.State(), Limit: answerLimit}
	return r.ReadClocks(ctx, l.cfg.Self, l.getPublishedMap().Map, next)
}

// isClockAccepted asks the voters for signatures. These count for more than readings: a voter whose
// noded is down gives no reading, and signs.
func (l *Leader) isClockAccepted(ctx context.Context) bool {
	if l.hasUnpublished() {
		return l.confirmClock(ctx, answerLimit, l.now()) == nil
	}
	_, err := l.makeBeacon(ctx, answerLimit)
	return err == nil || errors.Is(err, signer.ErrClockOnly)
}

// CheckVoterClocks fails if the voters' clocks differ so much that no master could publish a change.
// It always asks, because a clock may have been set since the last beacon.
func (l *Leader) CheckVoterClocks(ctx context.Context) error {
	if s := l.readClocks(ctx, l.cfg.Raft.State().HeadMap()); s.IsBlocked(l.cfg.Self) && !l.isClockAccepted(ctx) {
		return s.RefuseRequest()
	}
	return nil
}

// checkNextClocks refuses a command that takes a vote or shortens the lease, if the clocks differ too
// much for the map that it yields. That map would block all later ones.
func (l *Leader) checkNextClocks(ctx context.Context, kind string, body any) error {
	p := state.FindPremise(body)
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
			WithHint(voterclocks.RevokeHint)
	}
	return nil
}

// previewMap returns the map that a command yields. It is nil if there is none, or the command is refused.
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
