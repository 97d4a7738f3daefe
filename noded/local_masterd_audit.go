package noded

import (
	"context"
	"errors"
	"net/http"

	"rolekey/rpc"
)

var errMasterdAudit = errors.New("masterd cannot write its audit log")

// FlushAudit asks masterd to write the lines that wait for its audit log. It returns nil if masterd is not running,
// or is of a release that ignores the request.
func (l *localMasterd) FlushAudit(ctx context.Context) error {
	var reply rpc.LocalKeysReply
	err := l.client.Do(ctx, http.MethodGet, rpc.LocalKeysState+"?"+rpc.AuditFlushQuery+"=1", nil, &reply)
	if err != nil && !isNotRunning(err) {
		return err
	}

	l.auditFails.Store(reply.AuditFails)
	if reply.AuditFails {
		return errMasterdAudit
	}
	return nil
}

// IsAuditFailing reports whether masterd, according to its latest answer, cannot write its audit log.
func (l *localMasterd) IsAuditFailing() bool { return l.auditFails.Load() }
