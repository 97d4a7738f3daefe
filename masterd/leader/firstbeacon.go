package leader

import (
	"context"
	"errors"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
)

// A voter that has just received the log is asked again so often, with these pauses.
const (
	firstBeaconRetries = 8
	firstBeaconPause   = 25 * time.Millisecond
)

// makeFirstBeacon is makeBeacon at the start of a term. A voter that was away has stored the log by
// then, but may not have applied the newest map. Without its signature the term would end, and the
// cluster would wait for another election.
func (l *Leader) makeFirstBeacon(ctx context.Context) (candmap.Envelope, error) {
	for retries := 0; ; retries++ {
		began := time.Now()
		env, err := l.makeBeacon(ctx, beaconTimeout)
		timedOut := time.Since(began) >= beaconTimeout // a silent voter is waited for only once
		if retries == firstBeaconRetries || timedOut || !errors.Is(err, &cluster.Error{Code: cluster.CodeNotFound}) {
			return env, err
		}
		if retries == 0 {
			l.cfg.Raft.Kick()
		}
		if err := task.Pause(ctx, firstBeaconPause); err != nil {
			return candmap.Envelope{}, err
		}
	}
}
