package masterd

import (
	"errors"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/access"
	"rolekey/masterd/health"
	"rolekey/masterd/leader"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// AssessHealth implements rapi.Backend.
func (d *Daemon) AssessHealth(st *state.State) *health.Assessment {
	return d.addStall(d.assess(st, (*leader.Leader).AssessHealth))
}

func (d *Daemon) isAuditFailing() bool { return !d.audit.FindFailure().IsZero() }

// addStall adds a finding to the assessment if the cluster is stalled and cannot make changes, and sets
// the assessment's level accordingly. It returns a.
func (d *Daemon) addStall(a *health.Assessment) *health.Assessment {
	if report := d.FindStall(); report != nil {
		a.Stall = new(report.AsFinding())
		a.Level = a.Stall.Severity
	}
	return a
}

// AssessNodes implements rapi.Backend.
func (d *Daemon) AssessNodes(st *state.State) *health.Assessment {
	return d.assess(st, (*leader.Leader).AssessNodes)
}

// RecallSessions implements rapi.Backend.
func (d *Daemon) RecallSessions(st *state.State) (list wire.Sessions, oldest time.Time, ok bool) {
	l, err := d.findLeader()
	if err != nil {
		return list, oldest, false
	}

	answers := map[cluster.NodeID]access.ConnectionsAnswer{}
	for id, r := range l.ListAccessReports() {
		if r.Time.IsZero() || r.Error != "" || l.Contact(id).Failures > 0 {
			continue
		}
		answers[id] = access.ConnectionsAnswer{Logins: r.Logins}
		if oldest.IsZero() || r.Time.Before(oldest) {
			oldest = r.Time
		}
	}

	return access.ListConnections(st, answers), oldest, true
}

func (d *Daemon) assess(st *state.State, asMaster func(*leader.Leader, *state.State) *health.Assessment) *health.Assessment {
	if l, err := d.findLeader(); err == nil {
		return asMaster(l, st)
	}
	f := health.Facts{State: st, Now: d.cfg.Now()}
	if e, ok := errors.AsType[*cluster.Error](d.Ready()); ok && e.Code == cluster.CodeNotMaster {
		f.Master = cluster.Name(e.Node)
	}
	return health.Assess(f)
}
