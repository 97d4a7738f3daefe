package consensus

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// pauses tracks an exponential back-off for each raft server, to limit how often one server can disrupt
// the others. Each back-off period, called a pause, is twice as long as the server's previous one, up
// to a maximum.
type pauses struct {
	first, most time.Duration // durations of the first and of the longest back-off period

	mu   sync.Mutex
	last map[raft.ServerID]pause
}

type pause struct {
	end  time.Time
	took time.Duration
}

// isRunning reports whether the pause is still in effect at the time now, if its duration is capped at
// limit.
func (p pause) isRunning(now time.Time, limit time.Duration) bool {
	return now.Before(p.end.Add(min(0, limit-p.took)))
}

func newPauses(first, most time.Duration) *pauses {
	return &pauses{first: first, most: most, last: map[raft.ServerID]pause{}}
}

// isPaused reports whether server id is in a back-off period at the time now.
func (p *pauses) isPaused(id raft.ServerID, now time.Time) bool {
	return p.isPausedWithin(id, now, p.most)
}

// isPausedWithin is like isPaused, but caps the duration of the back-off period at limit.
func (p *pauses) isPausedWithin(id raft.ServerID, now time.Time, limit time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last[id].isRunning(now, limit)
}

// beginPause starts the next back-off period for server id and returns true, or returns false if a
// period is still running. If the previous period ended more than p.most ago, the back-off restarts at
// p.first.
func (p *pauses) beginPause(id raft.ServerID, now time.Time) bool {
	return p.beginPauseAfter(id, now, p.most)
}

// beginPauseAfter starts the next back-off period for server id, like beginPause. The difference is
// that the argument limit caps the current period. A period that has already lasted that long is
// treated as over, and the next, longer period begins.
func (p *pauses) beginPauseAfter(id raft.ServerID, now time.Time, limit time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := p.last[id]
	if last.isRunning(now, limit) {
		return false
	}
	next := min(2*last.took, p.most)
	if last.took == 0 || now.Sub(last.end) > p.most {
		next = p.first
	}
	p.last[id] = pause{now.Add(next), next}
	return true
}

// resetPause clears the back-off of server id. Any running period ends, and the next one has the
// shortest duration again.
func (p *pauses) resetPause(id raft.ServerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.last, id)
}

// timestamp records when an event last happened. It is safe for concurrent use.
type timestamp struct{ at atomic.Pointer[time.Time] }

func (t *timestamp) setNow() { t.at.Store(new(time.Now())) }

// measureAge returns the time since the last call of setNow, or the maximum duration if setNow was
// never called.
func (t *timestamp) measureAge() time.Duration {
	if at := t.at.Load(); at != nil {
		return time.Since(*at)
	}
	return math.MaxInt64
}
