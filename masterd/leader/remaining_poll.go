package leader

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/access"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/rpc"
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

	// While the list of remaining access depends on the nodes' reports, the master also renews the reports
	// of nodes that have answered all of its questions; see chooseReportInterval. In a large cluster, each
	// interval is at least pollPerNode times the number of nodes.
	minReportInterval = 10 * time.Second // for a node that signals a change
	reportInterval    = 45 * time.Second // for a node without signals; exceeds the default interval of beacons
	maxReportInterval = 5 * time.Minute  // for a node that signals no change
	pollPerNode       = 50 * time.Millisecond

	// sessionsTimeout is how long the master polls all nodes at minReportInterval after the status page has
	// shown their SSH connections. No verdict relies on this polling.
	sessionsTimeout = 5 * time.Minute
)

// accessRevision identifies what a node has signaled about changes to its access report. number is zero
// if the node gives no signal; see rpc.MapAck.AccessRevision.
type accessRevision struct {
	instance cluster.UUID
	number   uint64
}

func readAccessRevision(ack *rpc.MapAck) accessRevision {
	return accessRevision{ack.Instance.ID, ack.AccessRevision}
}

// chooseReportInterval returns how long after the last request the node's report must be renewed. c holds
// the node's last acknowledgement.
func (a *accessAnswers) chooseReportInterval(c *Contact, now time.Time) time.Duration {
	signal := readAccessRevision(&c.Ack)
	isSignalOld := now.Sub(c.At).Abs() >= reportInterval // long leases and offline nodes have too few beacons
	hasMissedReport := a.ended > a.stored

	switch {
	case signal != a.revision:
		return minReportInterval
	case signal.number == 0, isSignalOld, hasMissedReport:
		return reportInterval
	}
	return maxReportInterval
}

// noteRequest records the start of a request to the node, and increases the delay before the next one.
// The backoff restarts if head, the version of the newest map, has changed since the last request.
func (a *accessAnswers) noteRequest(head cluster.Version, now time.Time) {
	if head != a.head {
		a.pause = 0
	}
	a.pause = task.Backoff{First: minAccessPause, Max: maxReportInterval}.Next(a.pause)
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
	// idle is the state for which pollAccess found nothing left to query or store. It is nil while
	// there is work to do.
	var idle *state.State
	for {
		// Wait a full round while nodes still have to be polled. When idle, wake up at the process's
		// shared tick instead.
		pause := accessRound
		if idle != nil {
			pause = task.Align(pause)
		}
		if err := task.Pause(ctx, pause, nil); err != nil {
			return err
		}

		st := l.cfg.Raft.State()
		if st == idle && !l.isAccessDue(st) {
			continue
		}

		idle = nil
		l.runEach(ctx, func(ctx context.Context) {
			if l.pollAccess(ctx) {
				idle = st
			}
		})
	}
}

// isAccessDue reports whether pollAccess should run although the state has not changed. That is the
// case if the last poll is too old, a retry was requested, a report must be renewed, or an
// administrator's access has just expired.
func (l *Leader) isAccessDue(st *state.State) bool {
	l.access.mu.Lock()
	polled, needsReports := l.access.polled, l.access.needsReports
	l.access.mu.Unlock()

	now := l.now()
	waited := now.Sub(polled).Abs()
	hasExpired := func(a state.Admin) bool { return a.Expired(now) && !a.Expired(polled) }
	if waited >= maxAccessPause || slices.ContainsFunc(st.Admins, hasExpired) {
		return true
	}

	// A poll examines all nodes, so limit how often the signals of a hostile node can cause one.
	if waited < max(minReportInterval, computeMinPollInterval(len(st.Nodes))) {
		return false
	}
	return len(l.selectOutdatedReports(st, needsReports, now)) > 0
}

// selectOutdatedReports returns the responsive nodes whose access report must be renewed. needsReports
// says whether the list of remaining access depends on the reports.
func (l *Leader) selectOutdatedReports(st *state.State, needsReports bool, now time.Time) map[cluster.NodeID]bool {
	l.access.mu.Lock()
	showsSessions := now.Sub(l.access.sessionsRead).Abs() < sessionsTimeout
	l.access.mu.Unlock()
	if !needsReports && !showsSessions {
		return nil
	}

	outdated := map[cluster.NodeID]bool{}
	for id, n := range st.Nodes {
		c := l.push.contacts.getContact(id)
		a := l.access.getAnswers(n)
		interval := a.chooseReportInterval(&c, now)
		if showsSessions {
			interval = minReportInterval
		}

		isResponsive := !c.At.IsZero() && c.Failures == 0
		if isResponsive && now.Sub(a.reportAsked).Abs() >= max(interval, computeMinPollInterval(len(st.Nodes))) {
			outdated[id] = true
		}
	}
	return outdated
}

// pollAccess asks the nodes which revoked credentials may still work, and commits the revocations that
// they confirm. It asks only the nodes whose next query is due. It returns true if no open question is
// due within maxAccessPause. Unresponsive nodes are skipped; the reconciler notices when they are back.
func (l *Leader) pollAccess(ctx context.Context) (idle bool) {
	// Do not poll while a revocation job runs, since the job queries the nodes itself. A node that was
	// also polled would test the revoked keys against its sshd twice.
	if isRevoking(l.cfg.Raft.State(), l.now(), revocationPause) {
		return false
	}
	in := l.observeAccess()
	l.access.forgetRemoved(in)
	open := access.ListQuestions(in)
	needsReports := in.NeedsReports()
	l.access.notePoll(in.Now, needsReports)
	outdated := l.selectOutdatedReports(in.State, needsReports, in.Now)

	idle = true
	due := map[cluster.NodeID]access.Questions{}
	for id, n := range in.State.Nodes {
		q, unsettled := open[id]
		a := l.access.getAnswers(n)
		heard := in.Nodes[id]
		hasOtherQuestions := q.Lock || q.Keys || q.Services
		pause := min(a.pause, maxAccessPause)
		if q.IsRetry && !hasOtherQuestions {
			pause = a.pause
			idle = idle && (pause > maxAccessPause || !heard.Answers)
		} else if unsettled {
			idle = false
		}

		waited := in.Now.Sub(a.asked).Abs()
		hasPaused := unsettled && waited >= max(pause, computeMinPollInterval(len(open)))
		hasNewMap := a.head != heard.Ack.Version && (q.Fresh || hasOtherQuestions)
		canAsk := a.busy == 0 && heard.Answers && heard.Ack.Version == in.State.Head().Version
		if canAsk && (outdated[id] || hasPaused || hasNewMap) {
			q.Report = q.Report || outdated[id]
			due[id] = q
		}
	}

	if len(due) > 0 || idle {
		l.askNodes(ctx, in, due)
		l.storeConfirmations(ctx)
	}
	l.revokeNarrowed(ctx, in)
	return idle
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

// notePoll records the time of a poll, and whether the list of remaining access depended on the nodes'
// reports at that time.
func (w *accessWatch) notePoll(now time.Time, needsReports bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.polled = now
	w.needsReports = needsReports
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
