package noded

import (
	"context"
	"net/http"
	"time"

	"rolekey/candmap"
	"rolekey/internal/report/pending"
	"rolekey/internal/slack"
	"rolekey/rpc"
)

// statusTimeout bounds how long the command "noded status" waits for a masterd that hangs.
const statusTimeout = 500 * time.Millisecond

// ListPending returns the work that masterd has not finished yet. That includes confirming v, the map
// in force. The argument "acts" is true if v lists this node as a candidate. A stopped masterd is
// reported as pending work only on a candidate.
func (l *localMasterd) ListPending(ctx context.Context, v *candmap.View, acts bool) []pending.Work {
	ctx, cancel := slack.WithTimeout(ctx, statusTimeout)
	defer cancel()
	untold := l.Untold(v)
	var reply rpc.LocalKeysReply
	switch err := l.client.Do(ctx, http.MethodGet, rpc.LocalKeysState+"?"+pending.Query+"=1", nil, &reply); {
	case isNotRunning(err) && !acts:
		return nil
	case err != nil:
		return pending.Report(pending.Masterd, "", l.explain(err).Error())
	}
	return append(pending.ReportIf(untold || reply.Locked != l.Locked(), pending.Masterd), reply.Pending...)
}
