package masterd

import (
	"context"
	"encoding/json"
	"os"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
)

// Reload opens the audit log again, because log rotation may have renamed the file.
func (d *Daemon) Reload() { d.audit.Reopen() }

// flushAudit waits until the audit log has the events of all changes that this node has applied.
func (d *Daemon) flushAudit(ctx context.Context) error { return d.audit.Flush(ctx) }

// Audit implements rapi.Backend.
func (d *Daemon) Audit(lines int, since time.Time) ([]json.RawMessage, bool, error) {
	return audit.Tail(d.cfg.Paths.MasterdAudit(), lines, since)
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
