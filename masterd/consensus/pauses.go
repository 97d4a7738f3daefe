package consensus

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// pauses limits what single servers may do to the others. Each pause of a server is twice
// as long as its last one.
type pauses struct {
	first, most time.Duration // the shortest and the longest pause

	mu   sync.Mutex
	last map[raft.ServerID]pause
}

type pause struct {
	end  time.Time
	took time.Duration
}

// isRunning reports whether the pause has neither ended nor lasted for limit.
func (p pause) isRunning(now time.Time, limit time.Duration) bool {
	return now.Before(p.end.Add(min(0, limit-p.took)))
}

func newPauses(first, most time.Duration) *pauses {
	return &pauses{first: first, most: most, last: map[raft.ServerID]pause{}}
}

// isPaused reports whether a pause of the server has not ended yet.
func (p *pauses) isPaused(id raft.ServerID, now time.Time) bool {
	return p.isPausedWithin(id, now, p.most)
}

// isPausedWithin is like isPaused, but ignores a pause that has lasted for limit.
func (p *pauses) isPausedWithin(id raft.ServerID, now time.Time, limit time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last[id].isRunning(now, limit)
}

// beginPause starts a pause, unless one is running, and reports whether it did. A server that
// had none for the longest pause starts again with the shortest.
func (p *pauses) beginPause(id raft.ServerID, now time.Time) bool {
	return p.beginPauseAfter(id, now, p.most)
}

// beginPauseAfter is like beginPause, but replaces a pause that has lasted for limit with the next longer one.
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

// resetPause ends the pause of a server, and the next one is the shortest again.
func (p *pauses) resetPause(id raft.ServerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.last, id)
}

// timestamp is when something happened last. It may be used concurrently.
type timestamp struct{ at atomic.Pointer[time.Time] }

func (t *timestamp) setNow() { t.at.Store(new(time.Now())) }

// measureAge returns the longest possible duration if it has never happened.
func (t *timestamp) measureAge() time.Duration {
	if at := t.at.Load(); at != nil {
		return time.Since(*at)
	}
	return math.MaxInt64
}
