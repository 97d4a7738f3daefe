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

// Times of the requests in the background.
const (
	accessRound = time.Second
	// revocationPause is the longest time for which the job of a revocation holds up these requests. It
	// covers the job's wait for slow nodes, which precedes its own requests.
	revocationPause = 2*pushTimeout + slowLimit
	// A node with something unsettled is asked again after a pause that doubles.
	minAccessPause = time.Second
	maxAccessPause = 45 * time.Second
	maxRetryPause  = time.Hour // for a check that gave no answer, which on some machines it never does
	// Other nodes are asked only while somebody reads the result, and in a large cluster less
	// often: the interval is at least pollPerNode for each node.
	readerTimeout  = 5 * time.Minute
	listInterval   = 40 * time.Second
	reportInterval = 10 * time.Second
	pollPerNode    = 50 * time.Millisecond
)

// noteRequest notes the start of a request. After a new map, the pauses begin anew.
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

// beginRetries makes the master ask a node again soon, although it has paused for long. The caller holds mu.
func (w *accessWatch) beginRetries(a *accessAnswers) {
	a.pause = minAccessPause
	w.polled = time.Time{}
}

// followAccess keeps the list of remaining access current.
func (l *Leader) followAccess(ctx context.Context) error {
	var settled *state.State // a state for which nothing was left to ask or to store
	for {
		pause := accessRound // whole rounds, while nodes are to be asked again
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

// isAccessDue reports whether time, a reader or a node's answer may have brought new work.
func (l *Leader) isAccessDue(st *state.State) bool {
	l.access.mu.Lock()
	defer l.access.mu.Unlock()
	now := l.now()
	if now.Sub(l.access.polled).Abs() >= maxAccessPause || now.Sub(l.access.reportsRead).Abs() < readerTimeout {
		return true
	}

	// A command may have asked a node between two polls, so listInterval can end long before the next one.
	isListRead := now.Sub(l.access.listRead).Abs() < readerTimeout
	if isListRead && now.Sub(l.access.polled).Abs() >= max(reportInterval, spreadPolls(len(st.Nodes))) {
		return true
	}

	for i := range st.Admins {
		if st.Admins[i].Expired(now) && !st.Admins[i].Expired(l.access.polled) {
			return true
		}
	}
	return false
}

// pollAccess asks the nodes whose turn it is, stores what they confirm, and reports whether
// nothing is due within maxAccessPause. It leaves silent nodes to the reconciler, which finds out when they
// are back.
func (l *Leader) pollAccess(ctx context.Context) (settled bool) {
	// The job asks the nodes itself. Each that is asked earlier would offer the lost keys to its sshd twice.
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
		hasPaused := unsettled && waited >= max(pause, spreadPolls(len(open)))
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
	}
	return settled
}

// isRevoking reports whether a job that takes access away is active, and is younger than maxAge.
func isRevoking(st *state.State, now time.Time, maxAge time.Duration) bool {
	for j := range st.ActiveJobs() {
		if now.Sub(cmp.Or(j.Start, j.Received)).Abs() < maxAge && j.HasOp(opcode.Request.IsRevocation) {
			return true
		}
	}
	return false
}

// spreadPolls returns the shortest interval at which that many nodes are asked.
func spreadPolls(nodes int) time.Duration { return time.Duration(nodes) * pollPerNode }

// choosePollInterval returns how often nodes without anything unsettled are asked; 0: never.
func (l *Leader) choosePollInterval(in access.Input) time.Duration {
	l.access.mu.Lock()
	defer l.access.mu.Unlock()
	l.access.polled = in.Now
	switch least := spreadPolls(len(in.State.Nodes)); {
	case in.Now.Sub(l.access.reportsRead).Abs() < readerTimeout:
		return max(reportInterval, least)
	case in.Now.Sub(l.access.listRead).Abs() < readerTimeout && in.NeedsReports():
		return max(listInterval, least)
	}
	return 0
}

// forgetRemoved drops the answers of nodes that the list does not depend on any more.
func (w *accessWatch) forgetRemoved(in access.Input) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.nodes, func(id cluster.NodeID, a accessAnswers) bool {
		_, known := in.Nodes[id]
		return !known && a.busy == 0
	})
}
