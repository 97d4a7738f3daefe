package noded

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/auditsearch"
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
		{Daemon: "noded", Path: m.cfg.Paths.NodedAudit()},
		{Daemon: "masterd", Path: m.cfg.Paths.MasterdAudit()},
	}
	return m.runSearch(ctx, func() ([]byte, error) {
		result, err := auditsearch.Search(ctx, logs, query)
		if err != nil {
			return nil, err
		}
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
		access, err := auditsearch.ListAccess(ctx, log, request.Day)
		if err != nil {
			return nil, err
		}
		access.Node = m.name()
		return rpc.EncodeAuditAccess(access)
	})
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
