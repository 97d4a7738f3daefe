package keylogins

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/noded/system"
)

// progress records how far the journal of one boot has been read.
type progress struct {
	At   time.Duration `json:"at_ns"`          // the time of the newest entry
	Time time.Time     `json:"time,omitzero"`  // the same time on the wall clock
	PIDs []int         `json:"pids,omitempty"` // the processes whose entries have exactly that time
}

// advance moves p to the entry e, and reports whether e is new. journald can give several entries the
// same time, so advance also returns a time for e that no other entry has.
func (p *progress) advance(e system.Login) (unique time.Duration, isNew bool) {
	if e.Monotonic > p.At {
		*p = progress{At: e.Monotonic, Time: e.Time.UTC()}
	}
	if e.Monotonic < p.At || slices.Contains(p.PIDs, e.PID) {
		return 0, false
	}

	p.PIDs = append(p.PIDs, e.PID)
	return p.At + time.Duration(len(p.PIDs)), true // the journal counts in microseconds
}

// FindStart returns the wall-clock time from which the journal must be read, so that the queue gets all
// entries of this boot that it has not seen. now is the current wall-clock time. The result allows for a
// clock that has been set since the last entry.
func (q *Queue) FindStart(now time.Time) time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()

	read := q.data.Read
	if read.At == 0 {
		return time.Time{}
	}

	start := now.Add(read.At - q.cfg.Now())
	if !read.Time.IsZero() {
		start = cluster.PickEarlier(start, read.Time)
	}
	return start.Add(-time.Second)
}

// ExpectEnd records that the journal is being followed, and that its newest login so far has the given
// time, which is zero if there is none. The queue is behind until it has got that login.
func (q *Queue) ExpectEnd(end time.Duration) {
	defer q.progress.Ring()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.end = end
	q.isEndKnown = true
}

// NoteInterruption records that the journal is not being followed. The queue is behind until the next
// call of ExpectEnd.
func (q *Queue) NoteInterruption() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.isEndKnown = false
}

// isBehind reports whether the journal may have logins that the queue lacks, apart from those of the last
// moment. The caller must hold q.mu.
func (q *Queue) isBehind() bool { return !q.isEndKnown || q.data.Read.At < q.end }
