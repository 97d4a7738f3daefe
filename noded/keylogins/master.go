package keylogins

import (
	"context"
	"slices"

	"rolekey/internal/report/remaining"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// HasNews reports whether the master should fetch the logins: the queue has some, or may lack some.
func (q *Queue) HasNews() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.data.Logins) > 0 || q.isBehind()
}

// AwaitJournal waits until the queue has the logins that happened while noded was not following the
// journal, or until ctx is done.
func (q *Queue) AwaitJournal(ctx context.Context) {
	for {
		progress := q.progress.Wait()
		q.mu.Lock()
		isBehind := q.isBehind()
		q.mu.Unlock()
		if !isBehind {
			return
		}

		select {
		case <-progress:
		case <-ctx.Done():
			return
		}
	}
}

// ListAfter forgets the logins up to and including the given one, and returns the others.
func (q *Queue) ListAfter(done remaining.Position) rpc.KeyLoginsReply {
	q.mu.Lock()
	defer q.mu.Unlock()

	for i, l := range slices.Backward(q.data.Logins) {
		if l.Boot == done.Boot && l.At <= done.At {
			q.data.Logins = slices.Delete(q.data.Logins, 0, i+1)
			task.Poke(q.modified)
			break
		}
	}

	return rpc.KeyLoginsReply{
		Logins:   slices.Clone(q.data.Logins),
		Now:      remaining.Position{Boot: q.cfg.Boot, At: q.cfg.Now()},
		Enforced: q.findEnforced(),
		IsBehind: q.isBehind(),
	}
}
