package leader

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/remaining"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/access"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// This file queries the nodes about remaining access, and stores their answers in Leader.access.
// Package access evaluates the answers. A failed call proves nothing, so whatever it should have
// confirmed is still reported as open.

// Limits of the requests about remaining access.
const (
	accessAtOnce  = 128
	accessTimeout = 5 * time.Second // timeout for the requests to one node

	// lateReportLimit is how long a request for a report keeps running, even if its caller has stopped
	// waiting. While it runs, the master does not poll that node for another report.
	lateReportLimit = 30 * time.Second

	// accessPerNode is added to the overall timeout of askNodes once for each node queried.
	accessPerNode = 5 * time.Millisecond
)

// askAboutAccess queries each node for which access.ListQuestions has open questions about revoked
// access. If query.Again is set, it also requests a new access report from every node, with the options
// in the argument query.
func (l *Leader) askAboutAccess(ctx context.Context, in access.Input, query rpc.AccessQuery) {
	questions := access.ListQuestions(in)
	for id := range in.State.Nodes {
		if q := questions[id]; query.Again {
			query.Keys = q.Search.Keys
			q.Report, q.Search = true, query
			questions[id] = q
		}
	}
	l.askNodes(ctx, in, questions)
}

// askNodes sends each node its questions, in parallel. Nodes whose last delivery failed are asked last,
// so that they cannot use up the overall timeout before the others are asked.
func (l *Leader) askNodes(ctx context.Context, in access.Input, questions map[cluster.NodeID]access.Questions) {
	ctx, cancel := context.WithTimeout(ctx, 2*slack.Add(accessTimeout)+time.Duration(len(questions))*accessPerNode)
	defer cancel()

	l.access.mu.Lock()
	l.access.listReportedAccess = access.MakeReportedAccessFunc(in)
	l.access.mu.Unlock()

	var order, silent []cluster.NodeID
	for id := range questions {
		if l.push.contacts.getContact(id).Failures > 0 {
			silent = append(silent, id)
		} else {
			order = append(order, id)
		}
	}
	task.ForEach(append(order, silent...), accessAtOnce, func(_ int, id cluster.NodeID) {
		l.askNode(ctx, in.State, in.State.Node(id), questions[id])
	})
}

// askNode sends the questions q to node n, and stores the answers. It first makes sure that the node
// has the newest map, so that the answers describe the node after the revocation.
func (l *Leader) askNode(ctx context.Context, st *state.State, n *state.Node, q access.Questions) {
	ack := l.push.contacts.getContact(n.UUID).Ack
	number := l.access.updateAnswers(n, func(a *accessAnswers) {
		a.noteRequest(st.Head().Version, l.now())
		if q.Report {
			a.reportAsked = a.asked
			a.revision = readAccessRevision(&ack)
		}
	}).number

	defer l.access.updateAnswers(n, func(a *accessAnswers) {
		a.busy--
		if q.Report {
			// Successful requests lengthen the pause too, so restart it after a failure. If the request is
			// still running, its report is only late. That restarts only a pause above maxAccessPause, or
			// the master would ask a slow node continuously.
			isFirstMiss := a.ended <= a.stored && a.stored < number
			hasFailed := a.busy == 0
			if isFirstMiss && (hasFailed || a.pause > maxAccessPause) {
				l.access.beginRetries(a)
			}
			a.ended = max(a.ended, number)
		}
	})

	if !l.contactNode(ctx, n) {
		return
	}

	ctx, cancel := slack.WithTimeout(ctx, accessTimeout)
	defer cancel()

	var all task.Fanout
	if q.Report {
		all.Go(func() { l.awaitReport(ctx, n, number, q.Search) })
	}
	if q.Lock && !l.push.contacts.getContact(n.UUID).Ack.MasterdLocked {
		all.Go(func() { l.askLock(ctx, n, st.Lock) })
	}
	if q.Keys {
		all.Go(func() { l.askErased(ctx, n) })
	}
	if q.Services {
		all.Go(func() { l.askServices(ctx, st, n) })
	}
	all.Wait()
}

// contactNode reports whether n is reachable, by sending n the newest map. It returns true without
// sending if n has confirmed that map, the last call to n succeeded, and masterd on n is not locked. A
// node that is probably down gets a short timeout.
func (l *Leader) contactNode(ctx context.Context, n *state.Node) bool {
	c := l.push.contacts.getContact(n.UUID)
	held := l.getPublishedMap()
	upToDate := c.Failures == 0 && c.enforcesKeys(held.At()) && !c.Ack.MasterdLocked
	if upToDate {
		return true
	}

	probablyDown := c.Failures > 0 || (n.Flags.Offline && c.At.IsZero())
	if probablyDown {
		var cancel context.CancelFunc
		ctx, cancel = slack.WithTimeout(ctx, givenUpTimeout)
		defer cancel()
	}

	_, err := l.push.deliverToNode(ctx, n.UUID, rpc.MapDelivery{Maps: []candmap.Envelope{held.Envelope}})
	return err == nil
}

// awaitReport requests an access report from n, and waits until the request finishes or ctx is done. A
// report that arrives later is still stored. Every report applies only to the map that the node had
// confirmed before the request; see access.NewReport.
func (l *Leader) awaitReport(ctx context.Context, n *state.Node, number int, search rpc.AccessQuery) {
	if ctx.Err() != nil {
		return
	}

	ended := make(chan struct{})
	l.access.updateAnswers(n, func(a *accessAnswers) { a.busy++ })

	// Use an untracked goroutine: the end of the term cancels the request, but must not wait for it.
	go func() {
		defer close(ended)
		defer l.access.updateAnswers(n, func(a *accessAnswers) { a.busy-- })
		open, cancel := slack.WithTimeout(context.WithoutCancel(ctx), lateReportLimit)
		defer cancel()
		defer context.AfterFunc(cmp.Or(l.term, ctx), cancel)()
		l.runEach(open, func(ctx context.Context) { l.askReport(ctx, n, number, search) })
	}()

	select {
	case <-ended:
	case <-ctx.Done():
		l.access.updateAnswers(n, func(a *accessAnswers) {
			if a.stored < number {
				a.reportError = "its report has not arrived in time"
			}
		})
	}
}

// askReport fetches and stores n's access report. number is the sequence number of the request.
// Requests may overlap, and the report from an earlier request never replaces the report from a later
// one.
func (l *Leader) askReport(ctx context.Context, n *state.Node, number int, search rpc.AccessQuery) {
	before := l.observeNode(n, l.getPublishedMap().At())
	asked := l.now()
	keys := l.access.addProofKeys(search.Keys)
	search.Keys = keys[:min(len(keys), rpc.MaxAccessQueryKeys)]

	reply, err := l.fetchReport(ctx, n.UUID, search, before.Report)
	if err != nil {
		l.access.updateAnswers(n, func(a *accessAnswers) { a.reportError = sanitizeText(err.Error()) })
		return
	}

	var unseen []access.Unseen
	if reply.HasKeyLogins {
		var unchecked []fault.Unchecked
		unchecked, unseen = l.askKeyLogins(ctx, n, number)
		reply.Logins.Unchecked = append(unchecked, reply.Logins.Unchecked...)
	}

	report := access.NewReport(before, reply.AccessReport, asked)
	report.Unseen = unseen
	report.Sought = reply.sought
	report.Named = search.Keys
	report.DropRefusals(keys[len(search.Keys):])
	if !before.Enforces {
		// The node has not confirmed that it enforces its map, so ask which keys it has actually
		// written. If this call fails, the node is judged by its last acknowledgement.
		if s, err := l.cfg.Nodes.State(ctx, n.UUID); err == nil {
			report.Written = slices.Concat(s.People, s.Authorized)
		}
	}

	l.access.storeReport(n, before, report, number)
}

// storeReport stores an access report from node n. The argument number is the sequence number of the
// request. If a report from a later request is already stored, storeReport does nothing. The remaining
// access seen in the previous report is carried over in check.Earlier.
func (w *accessWatch) storeReport(n *state.Node, heard access.Node, report *access.Report, number int) {
	w.updateAnswers(n, func(a *accessAnswers) {
		if number <= a.stored {
			return
		}

		heard.Report = a.report
		heard.KeyFiles = a.keyFiles
		report.Earlier = w.listReportedAccess(n, heard)

		wasComplete := a.report == nil || !a.report.IsIncomplete()
		if wasComplete && report.IsIncomplete() {
			w.beginRetries(a)
		}

		a.report = report
		a.reportError = ""
		a.stored = number
		if number > a.keyFilesAfter && len(report.RootKeys.Problems) == 0 {
			a.keyFiles = nil
		}
	})
}

// fetchAccess fetches a node's access report. It sends search only if that asks for something.
func (l *Leader) fetchAccess(ctx context.Context, node cluster.NodeID, search rpc.AccessQuery) (rpc.AccessReport, error) {
	if search.Again || len(search.Keys) > 0 {
		return l.cfg.Nodes.SearchAccess(ctx, node, search)
	}
	return l.cfg.Nodes.FetchAccess(ctx, node)
}

// askLock asks candidate n which generation of the autolock key it uses, and records the answer. The
// value is capped at vault.Generation, the generation in the replicated state.
func (l *Leader) askLock(ctx context.Context, n *state.Node, lock state.Lock) {
	reply, err := l.cfg.Nodes.Lock(ctx, n.UUID, rpc.LockRequest{Generation: lock.Generation, On: lock.On})
	if err == nil {
		l.access.updateAnswers(n, func(a *accessAnswers) {
			a.generation = max(a.generation, min(reply.Generation, lock.Generation))
		})
	}
}

// askErased asks the former candidate n whether it has deleted its candidate keys, and records a
// positive answer together with the node's map version. It ignores an answer whose map version has not
// been published yet. Otherwise that answer would also count as proof of deletion after future
// demotions.
func (l *Leader) askErased(ctx context.Context, n *state.Node) {
	s, err := l.cfg.Nodes.State(ctx, n.UUID)
	if err != nil {
		return
	}
	hasKeys := s.MasterKeys || s.MasterdLocked || len(s.KeyFiles) > 0 // locked keys are still on the disk
	if !hasKeys && !s.Version.Newer(l.getPublishedMap().At()) {
		l.noteErased(n, s.Version)
	}
}

// noteErased records that n had no candidate keys while it held the given map version.
func (l *Leader) noteErased(n *state.Node, version cluster.Version) {
	l.access.updateAnswers(n, func(a *accessAnswers) { a.erased = version })
}

// storeConfirmations commits the nodes' new confirmations of revocations to the replicated state. A
// failure is safe, and is only logged: the next master then reports these revocations as open until it
// has queried the nodes itself.
func (l *Leader) storeConfirmations(ctx context.Context) {
	if l.isParked() {
		return
	}

	select {
	case l.access.commitLock <- struct{}{}:
		defer func() { <-l.access.commitLock }()
	case <-ctx.Done():
		return
	}

	confirm, ok := access.PlanConfirmation(l.observeAccess())
	if !ok {
		return
	}

	meta := state.Meta{Time: candmap.Stamp(l.now()), Actor: selfActor, RequestID: rpc.NewRequestID()}
	_, err := l.proposeCommand(ctx, state.KindRevocationsConfirm, confirm, meta)
	if err == nil {
		l.auditUses(confirm.Uses)
	} else if ctx.Err() == nil {
		l.cfg.Log.Warn("what the nodes confirmed of revocations is not stored yet", zap.Error(err))
	}
}

var _ access.ScopeChecker = worker{}

// RefreshScopedAccess implements access.ScopeChecker.
func (w worker) RefreshScopedAccess(ctx context.Context, n *state.Node) (remaining.List, error) {
	l := w.l
	if !access.HasLeftScope(w.State(), n) {
		return nil, nil
	}

	last := l.access.getAnswers(n).number
	q := access.Questions{Report: true, Search: rpc.AccessQuery{Again: true}}
	l.askNodes(ctx, l.observeAccess(), map[cluster.NodeID]access.Questions{n.UUID: q})

	a := l.access.getAnswers(n)
	list := access.ListScopedAccess(l.observeAccess(), n)
	if a.stored <= last {
		return list, errors.New(cmp.Or(a.reportError, "it does not answer"))
	}
	return list, nil
}

// hasScopedAccess checks node n for access left behind by administrators who are limited to selected
// nodes. Such a person loses access to n when n leaves the selection, or when the person's key is
// revoked. The result is true if that has happened, but one of these administrators may still be root
// on n. hasScopedAccess judges by the nodes' last access reports.
func (l *Leader) hasScopedAccess(st *state.State, n *state.Node) bool {
	return access.HasLeftScope(st, n) && len(access.ListScopedAccess(l.observeAccess(), n)) > 0
}
