package verify

import (
	"testing"
	"time"

	"rolekey/rpc"
)

// TestUnitsOnNodes: what is under way is a warning; what is blocked, overdue or dead is an error.
func TestUnitsOnNodes(t *testing.T) {
	const unit, err, warning = "postgresql.service", "ERROR:ENODEGRANT:node:node4.lab.test:unit ", "WARNING:ENODEGRANT:node:node4.lab.test:unit "
	f := newGranted(t)
	now := f.lab.Now
	for name, c := range map[string]struct {
		unit         rpc.UnitReport
		text, remedy string
		repair       Repair
	}{
		"reload runs":     {rpc.UnitReport{Since: now, Pending: true}, warning + unit + " is not reloaded", "under way", RepairNone},
		"reload overdue":  {rpc.UnitReport{Since: now.Add(-time.Hour), Pending: true}, err + unit + " is not reloaded", "systemctl status", RepairNode},
		"restart waits":   {rpc.UnitReport{Since: now.Add(-10 * time.Minute), Pending: true, Restart: true}, warning + unit + " is not restarted", "under way", RepairNone},
		"restart overdue": {rpc.UnitReport{Since: now.Add(-2 * time.Hour), Pending: true, Restart: true}, err + unit + " is not restarted", "systemctl status", RepairNode},
		"restart blocked": {rpc.UnitReport{Since: now, Pending: true, Restart: true, Blocked: true}, err + unit + " is not restarted", "grants allow-restart " + unit, RepairNone},
	} {
		c.unit.Unit = unit
		f.spoil = func(r *rpc.GrantsReport) { r.Units = []rpc.UnitReport{c.unit} }
		f.check(name, c.text, c.remedy, c.repair)
	}
	f.spoil = func(r *rpc.GrantsReport) {
		r.Services = []rpc.ServiceReport{{Unit: unit, State: rpc.ServiceStopped, Died: true}}
	}
	f.check("dead", err+unit+" ended at its last reload", "systemctl start "+unit, RepairNone)
	f.spoil = func(r *rpc.GrantsReport) { r.Services = []rpc.ServiceReport{{Unit: unit, State: rpc.ServiceStopped}} }
	f.check("stopped by root", "", "", RepairNone)
}
