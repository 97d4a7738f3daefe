package keylogins

import (
	"context"
	"slices"

	"rolekey/internal/report/remaining"
	"rolekey/rpc"
)

// HasNews reports whether the master should fetch the logins: the queue has some, or may lack some.
func (q *Queue) HasNews() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.data.Logins) > 0 || q.isBehind
}

// IsFilling reports whether at least half of the queue is in use, so that the master should fetch it soon.
func (q *Queue) IsFilling() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.data.Logins) >= rpc.MaxKeyLogins/2
}

// AwaitJournal waits until the queue has the logins that happened while noded was not following the
// journal, or until ctx is done.
func (q *Queue) AwaitJournal(ctx context.Context) {
	for {
		progress := q.progress.Wait()
		q.mu.Lock()
		isBehind := q.isBehind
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

	q.forgetUpTo(done)
	return rpc.KeyLoginsReply{
		Logins:   q.data.listLogins(),
		Now:      remaining.Position{Boot: q.cfg.Boot, At: q.cfg.Now()},
		Enforced: q.findEnforced(),
		IsBehind: q.isBehind,
	}
}

// forgetUpTo removes the login at the position done, and those that were queued before it. The caller must
// hold q.mu.
func (q *Queue) forgetUpTo(done remaining.Position) {
	if i := q.data.findLogin(done); i >= 0 {
		q.data.Logins = slices.Delete(q.data.Logins, 0, i+1)
		q.noteChange()
		return
	}

	// That login was omitted from a full queue, or the master repeats its request. Then only the times tell what
	// the master has got, and they tell nothing about a late login.
	for i, l := range slices.Backward(q.data.Logins) {
		if l.Boot == done.Boot && l.At <= done.At && !l.IsLate {
			late := slices.DeleteFunc(slices.Clone(q.data.Logins[:i]), func(e entry) bool { return !e.IsLate })
			q.data.Logins = append(late, q.data.Logins[i+1:]...)
			q.noteChange()
			return
		}
	}
}
