package consensus

import (
	"sync"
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

func newPauses(first, most time.Duration) *pauses {
	return &pauses{first: first, most: most, last: map[raft.ServerID]pause{}}
}

// isPaused reports whether a pause of the server has not ended yet.
func (p *pauses) isPaused(id raft.ServerID, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return now.Before(p.last[id].end)
}

// beginPause starts a pause, unless one is running, and reports whether it did. A server that
// had none for the longest pause starts again with the shortest.
func (p *pauses) beginPause(id raft.ServerID, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := p.last[id]
	if now.Before(last.end) {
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
