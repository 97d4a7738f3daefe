package leader

import (
	"cmp"
	"context"
	"maps"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/masterd/internal/access"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// Intervals for polling the nodes about remaining access in the background.
const (
	accessRound = time.Second
	// revocationPause is the longest time for which polling is suspended while a revocation job runs.
	// It is long enough for the job to wait for slow nodes, after which the job queries the nodes
	// itself.
	revocationPause = 2*pushTimeout + slowLimit

	// While the master still needs an answer from a node, it polls the node at an interval that doubles
	// from minAccessPause to maxAccessPause.
	minAccessPause = time.Second
	maxAccessPause = 45 * time.Second

	// maxRetryPause is the longest interval for retrying a check that gave no result on a node. It is
	// long because on some machines the check never gives one.
	maxRetryPause = time.Hour

	// Once a node has answered all of the master's questions, it is polled only for the sake of
	// clients. This polling stops when no client has read the results for readerTimeout. The interval
	// is listInterval if clients read the list of remaining access, and reportInterval if they read the
	// nodes' reports. In a large cluster the interval is at least pollPerNode times the number of
	// nodes.
	readerTimeout  = 5 * time.Minute
	listInterval   = 40 * time.Second
	reportInterval = 10 * time.Second
	pollPerNode    = 50 * time.Millisecond
)

// noteRequest records the start of a request to the node, and increases the delay before the next one.
// The backoff restarts if head, the version of the newest map, has changed since the last request.
func (a *accessAnswers) noteRequest(head cluster.Version, now time.Time) {
	if head != a.head {
		a.pause = 0
	}
	a.pause = task.Backoff{First: minAccessPause, Max: maxRetryPause}.Next(a.pause)
	a.number++
	a.busy++
	a.asked = now
	a.head = head
}

// beginRetries resets the polling backoff in a, so that the master queries the node again soon. The
// caller must hold w.mu.
func (w *accessWatch) beginRetries(a *accessAnswers) {
	a.pause = minAccessPause
	w.polled = time.Time{}
}

// followAccess polls the nodes until ctx is done, to keep the list of remaining access up to date.
func (l *Leader) followAccess(ctx context.Context) error {
	// settled is the state for which pollAccess found nothing left to query or store. It is nil while
	// there is work to do.
	var settled *state.State
	for {
		// Wait a full round while nodes still have to be polled. When idle, wake up at the process's
		// shared tick instead.
		pause := accessRound
		if settled != nil {
			pause = wake.Align(pause)
		}
		if err := task.Pause(ctx, pause); err != nil {
			return err
		}

		st := l.cfg.Raft.State()
		if st == settled && !l.isAccessDue(st) {
			continue
		}

		settled = nil
		l.runEach(ctx, func(ctx context.Context) {
			if l.pollAccess(ctx) {
				settled = st
			}
		})
	}
}

// isAccessDue reports whether pollAccess should run although the state has not changed. That is the
// case if the last poll is too old, a retry was requested, a client is reading the results, or an
// administrator's access has just expired.
func (l *Leader) isAccessDue(st *state.State) bool {
	l.access.mu.Lock()
	defer l.access.mu.Unlock()
	now := l.now()
	if now.Sub(l.access.polled).Abs() >= maxAccessPause || now.Sub(l.access.reportsRead).Abs() < readerTimeout {
		return true
	}

	// Each node is due listInterval after its last query. Commands also query nodes between two polls,
	// so the nodes become due at different times. Look for due nodes more often than listInterval, or
	// some would be polled much too late.
	isListRead := now.Sub(l.access.listRead).Abs() < readerTimeout
	if isListRead && now.Sub(l.access.polled).Abs() >= max(reportInterval, computeMinPollInterval(len(st.Nodes))) {
		return true
	}

	for i := range st.Admins {
		if st.Admins[i].Expired(now) && !st.Admins[i].Expired(l.access.polled) {
			return true
		}
	}
	return false
}

// pollAccess asks the nodes which revoked credentials may still work, and commits the revocations that
// they confirm. It asks only the nodes whose next query is due. It returns true if no further query is
// due within maxAccessPause. Unresponsive nodes are skipped; the reconciler notices when they are back.
func (l *Leader) pollAccess(ctx context.Context) (settled bool) {
	// Do not poll while a revocation job runs, since the job queries the nodes itself. A node that was
	// also polled would test the revoked keys against its sshd twice.
	if isRevoking(l.cfg.Raft.State(), l.now(), revocationPause) {
		return false
	}
	in := l.observeAccess()
	l.access.forgetRemoved(in)
	open := access.ListQuestions(in)
	interval := l.choosePollInterval(in)

	settled = true
	due := map[cluster.NodeID]access.Questions{}
	for id, n := range in.State.Nodes {
		q, unsettled := open[id]
		a := l.access.getAnswers(n)
		heard := in.Nodes[id]
		hasOtherQuestions := q.Lock || q.Keys || q.Services
		pause := min(a.pause, maxAccessPause)
		if q.IsRetry && !hasOtherQuestions {
			pause = a.pause
			settled = settled && (pause > maxAccessPause || !heard.Answers)
		} else if unsettled {
			settled = false
		}

		waited := in.Now.Sub(a.asked).Abs()
		isRead := interval > 0 && waited >= interval
		hasPaused := unsettled && waited >= max(pause, computeMinPollInterval(len(open)))
		hasNewMap := a.head != heard.Ack.Version && (q.Fresh || hasOtherQuestions)
		canAsk := a.busy == 0 && heard.Answers && heard.Ack.Version == in.State.Head().Version
		if canAsk && (isRead || hasPaused || hasNewMap) {
			q.Report = q.Report || isRead
			due[id] = q
		}
	}

	if len(due) > 0 || settled {
		l.askNodes(ctx, in, due)
		l.storeConfirmations(ctx)
		l.revokeNarrowed(ctx)
	}
	return settled
}

// isRevoking reports whether a job that revokes access is active, and was started (or else submitted)
// less than maxAge ago.
func isRevoking(st *state.State, now time.Time, maxAge time.Duration) bool {
	for j := range st.ActiveJobs() {
		if now.Sub(cmp.Or(j.Start, j.Received)).Abs() < maxAge && j.HasOp(opcode.Request.IsRevocation) {
			return true
		}
	}
	return false
}

// computeMinPollInterval returns the minimum polling interval for the given number of nodes.
func computeMinPollInterval(nodes int) time.Duration { return time.Duration(nodes) * pollPerNode }

// choosePollInterval returns the polling interval for nodes from which no answer is outstanding, or 0
// if they need not be polled. It also records the time of this poll.
func (l *Leader) choosePollInterval(in access.Input) time.Duration {
	l.access.mu.Lock()
	defer l.access.mu.Unlock()
	l.access.polled = in.Now
	switch least := computeMinPollInterval(len(in.State.Nodes)); {
	case in.Now.Sub(l.access.reportsRead).Abs() < readerTimeout:
		return max(reportInterval, least)
	case in.Now.Sub(l.access.listRead).Abs() < readerTimeout && in.NeedsReports():
		return max(listInterval, least)
	}
	return 0
}

// forgetRemoved drops the stored answers of removed nodes once the list of remaining access does not
// depend on them.
func (w *accessWatch) forgetRemoved(in access.Input) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.nodes, func(id cluster.NodeID, a accessAnswers) bool {
		_, known := in.Nodes[id]
		return !known && a.busy == 0
	})
}
