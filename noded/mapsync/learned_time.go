package mapsync

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// timeQueryTimeout is the timeout for asking the voters for their current time. It allows for a new connection
// on a slow network.
const timeQueryTimeout = 3 * time.Second

// correctLearnedTime corrects the learned time, this node's estimate of the voters' clocks, until ctx
// is done. It asks the voters for their time whenever a beacon or map seems to have arrived late.
// Either the message was delayed, or this machine's boot clock runs fast, and only answers to the
// node's own request can tell which.
func (f *Feed) correctLearnedTime(ctx context.Context) error {
	var askedFor time.Time // signed time of the beacon or map that caused the last request
	for {
		news := f.cfg.Changes.Wait()
		if last := f.cfg.Keeper.Lease().Last(); !last.Equal(askedFor) && f.seemsLate() {
			askedFor = last
			f.askVotersForTime(ctx)
			if err := task.Pause(ctx, pollPause, nil); err != nil {
				return err
			}
		}

		select {
		case <-news:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// seemsLate reports whether the newest beacon or map seems to have arrived late. That is the case if
// the message's age on arrival is more than differences between the voters' clocks can explain. The age
// is measured with this node's estimate of the voters' time.
func (f *Feed) seemsLate() bool {
	held := f.cfg.Keeper.View().Map
	lease := f.cfg.Keeper.Lease()
	if held == nil || f.cfg.Clocks == nil {
		return false
	}
	now := f.cfg.Clocks()
	since, heard := lease.SinceHeard(now)
	arrived := lease.Origin().Add(now.Boot - since)
	return heard && arrived.Sub(lease.Last()) > min(held.Lease()/4, clocks.MaxAllowance)
}

// askVotersForTime asks the voters for their current time, and lowers this node's estimate of the
// voters' time. It sorts the answers, earliest first, and uses the answer that completes a majority of
// the voters. Each answer is treated as if given when the request was sent, so delaying an answer
// cannot lower the estimate further.
func (f *Feed) askVotersForTime(ctx context.Context) {
	ctx, cancel := slack.WithTimeout(ctx, timeQueryTimeout)
	defer cancel()

	held := f.cfg.Keeper.View().Map
	voters := slices.DeleteFunc(slices.Clone(held.Candidates), func(c candmap.Candidate) bool { return !c.Voter })
	majority := len(voters)/2 + 1
	askVoter := func(ctx context.Context, c candmap.Candidate) (time.Time, error) {
		return f.fetchOrigin(ctx, c.UUID, held)
	}

	var origins []time.Time
	for answer := range task.Stream(ctx, voters, askVoter) {
		if answer.Err != nil {
			continue
		}

		origins = append(origins, answer.Value)
		if len(origins) < majority {
			continue
		}

		slices.SortFunc(origins, time.Time.Compare)
		f.cfg.Keeper.LowerOrigin(held, origins[majority-1])
		f.cfg.Changed()
		if !f.seemsLate() {
			f.log.Info("the voters' answers have corrected the time that this node had learned", zap.Int("answers", len(origins)))
			return
		}
	}
}

// fetchOrigin asks a voter for the current time. From the answer, it computes the latest possible boot
// time of this machine, on the voter's clock. The argument "held" is this node's map. fetchOrigin fails
// unless the voter authenticates with its pinned key and has the same map.
func (f *Feed) fetchOrigin(ctx context.Context, voter cluster.NodeID, held *candmap.Verified) (time.Time, error) {
	sent := f.cfg.Clocks().Boot
	var h rpc.HealthReply
	if err := f.callNoded(ctx, voter, rpc.MethodHealth, "", &h); err != nil {
		return time.Time{}, err
	}
	holdsMap := h.Version == held.At() && h.Hash == held.Hash
	if !holdsMap || h.Time.IsZero() {
		return time.Time{}, cluster.Errorf(cluster.CodeConflict, "the voter reports no time for map %s", held.At())
	}
	return h.Time.Add(-sent), nil
}
