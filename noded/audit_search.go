package noded

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/auditsearch"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// searchPatience is how long a search of the audit logs waits for the previous one, which may just have
// been canceled.
const searchPatience = 3 * time.Second

var errSearchRuns = cluster.Errorf(cluster.CodeBusy, "an earlier search of the audit logs is still running")

// serveAuditSearch searches the audit logs of both daemons. noded reads masterd's files itself, so the
// search also works while masterd is stopped or locked, and after a demotion.
func (m *member) serveAuditSearch(ctx context.Context, q *rpc.Request) (any, error) {
	var query auditsearch.Query
	if err := q.Decode(&query); err != nil {
		return nil, err
	}

	logs := []auditsearch.Log{
		{Daemon: "noded", Path: m.cfg.Paths.NodedAudit(), Node: m.name()},
		{Daemon: "masterd", Path: m.cfg.Paths.MasterdAudit(), Node: m.name()},
	}
	return m.runSearch(ctx, func() ([]byte, error) {
		waiting := m.completeLogs(ctx, query.SelectsLogins())
		result, err := auditsearch.Search(ctx, logs, query)
		if err != nil {
			return nil, err
		}
		result.Gaps = append(result.Gaps, waiting...)
		return rpc.EncodeAuditResult(result)
	})
}

// serveAuditAccess lists who could log in as root on one day, according to noded's audit log.
func (m *member) serveAuditAccess(ctx context.Context, q *rpc.Request) (any, error) {
	var request rpc.AuditAccessRequest
	if err := q.Decode(&request); err != nil {
		return nil, err
	}

	log := auditsearch.Log{Daemon: "noded", Path: m.cfg.Paths.NodedAudit()}
	return m.runSearch(ctx, func() ([]byte, error) {
		waiting := flushAudit(ctx, m.audit)
		access, err := auditsearch.ListAccess(ctx, log, request.Day)
		if err != nil {
			return nil, err
		}
		access.Gaps = append(access.Gaps, waiting...)
		access.Node = m.name()
		return rpc.EncodeAuditAccess(access)
	})
}

// serveAuditComplete prepares the logs for a command that reads them on this machine.
func (d *Daemon) serveAuditComplete(ctx context.Context, _ *struct{}) (any, error) {
	if m := d.runningMember(); m != nil {
		return rpc.AuditCompleteReply{Gaps: m.completeLogs(ctx, true)}, nil
	}
	return rpc.AuditCompleteReply{Gaps: flushAudit(ctx, d.audit)}, nil
}

// completeTime is how long a search waits for each step that brings a log up to date.
const completeTime = 10 * time.Second

// completeLogs has both daemons write the events that have happened up to now, and returns gaps for those that are
// still missing. withLogins says whether that includes the logins in the journal.
func (m *member) completeLogs(ctx context.Context, withLogins bool) (gaps []auditsearch.Gap) {
	await := func(step func(context.Context) error) bool {
		ctx, cancel := slack.WithTimeout(ctx, completeTime)
		defer cancel()
		return step(ctx) == nil
	}

	if withLogins && !await(m.logins.CatchUp) {
		gaps = append(gaps, auditsearch.Gap{Kind: auditsearch.JournalUnread, Daemon: "noded"})
	}
	if !await(m.flushMasterdAudit) {
		gaps = append(gaps, auditsearch.Gap{Kind: auditsearch.Unwritable, Daemon: "masterd"})
	}
	return append(gaps, flushAudit(ctx, m.audit)...)
}

// flushAudit writes the lines that wait for noded's log. It returns a gap if that fails.
func flushAudit(ctx context.Context, log *audit.Log) []auditsearch.Gap {
	ctx, cancel := slack.WithTimeout(ctx, completeTime)
	defer cancel()
	if log.Flush(ctx) == nil {
		return nil
	}
	return []auditsearch.Gap{{Kind: auditsearch.Unwritable, Daemon: "noded"}}
}

// runSearch calls search in a goroutine of its own, and returns its reply. Only one search runs at a time.
//
// runSearch returns as soon as ctx is done, even if search is blocked on a disk. A map that replaces the
// master is not acknowledged until the calls of the previous master have ended; see rpc.Server.Revoke. An
// abandoned search changes nothing and its reply is dropped, but it keeps further searches from starting.
func (m *machine) runSearch(ctx context.Context, search func() ([]byte, error)) ([]byte, error) {
	select {
	case m.searching <- struct{}{}:
	case <-time.After(searchPatience):
		return nil, errSearchRuns
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	var reply []byte
	done := make(chan error, 1)
	go func() {
		defer func() { <-m.searching }()
		if m.cfg.AddProcessor != nil {
			remove := m.cfg.AddProcessor()
			defer remove()
		}

		done <- task.Contain(func() (err error) {
			reply, err = search()
			return err
		})
	}()

	select {
	case err := <-done:
		return reply, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
