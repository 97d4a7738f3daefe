package masterd

import (
	"context"
	"encoding/json"
	"os"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
)

// Reload opens the audit log again, because log rotation may have renamed the file.
func (d *Daemon) Reload() {
	d.audit.Reopen()
	d.history.NoteRotation()
}

// flushAudit waits until the audit log has the events of all changes that this node has applied.
func (d *Daemon) flushAudit(ctx context.Context) error { return d.history.Flush(ctx) }

// Audit implements rapi.Backend.
func (d *Daemon) Audit(lines int, since time.Time) ([]json.RawMessage, bool, error) {
	if since.IsZero() {
		return audit.Tail(d.cfg.Paths.MasterdAudit(), lines, since)
	}

	// A candidate that catches up logs old changes after newer lines, so an old line does not end the search.
	tail, hasOlder, err := audit.Tail(d.cfg.Paths.MasterdAudit(), audit.MaxTail, time.Time{})
	isOld := func(text json.RawMessage) bool {
		var l audit.Line
		return json.Unmarshal(text, &l) != nil || l.Time.Before(since)
	}
	more := hasOlder && len(tail) > 0 && !isOld(tail[0])

	tail = slices.DeleteFunc(tail, isOld)
	return tail[max(0, len(tail)-lines):], more || len(tail) > lines, err
}

// describeLocalCaller returns the caller of a call on the local socket that is not part of RAPI, with its reason.
func describeLocalCaller(ctx context.Context) audit.Caller {
	c := audit.CallerOf(ctx)
	c.Reason = wire.CutReason(rpc.LocalQuery(ctx, wire.ReasonParameter))
	return c
}

// nodeName returns this machine's name for the audit log: its node name, or its host name if it is not
// in a cluster.
func (d *Daemon) nodeName() string {
	if s := d.noded.Node(); s != nil {
		return string(s.Name())
	}
	name, err := os.Hostname()
	if err != nil {
		return ""
	}
	return name
}

func (d *Daemon) heldVersion() cluster.Version {
	if s := d.noded.Node(); s != nil {
		return s.Keeper.View().At()
	}
	return cluster.Version{}
}

// heldMap returns the map that noded has verified, or nil.
func (d *Daemon) heldMap() *candmap.Verified {
	if s := d.noded.Node(); s != nil {
		return s.Keeper.View().Map
	}
	return nil
}
