package restarts

import (
	"slices"
	"strings"

	"rolekey/internal/grants"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// QualifyUnit returns the full name of a systemd unit, as grants store it. As in systemctl, foo means
// foo.service.
func QualifyUnit(name string) string { return strings.TrimSuffix(name, ".service") + ".service" }

// Status is what a node has reported about one systemd unit. The zero value means that the node has not
// answered.
type Status struct {
	State   rpc.ServiceState
	Died    bool  // the unit exited at its last reload or restart, and has not run since
	Due     bool  // the unit needs a reload or restart to load its new files
	Pending bool  // the reload or restart is outstanding and has not failed
	Restart bool  // true if the unit needs only a restart, and no reload
	Since   int64 // when the reload or restart became necessary, in Unix milliseconds
}

// ReadStatus extracts the status of unit from a node's report.
func ReadStatus(r *rpc.GrantsReport, unit string) Status {
	s := Status{State: rpc.ServiceUnknown}
	if i := slices.IndexFunc(r.Services, func(s rpc.ServiceReport) bool { return QualifyUnit(s.Unit) == unit }); i >= 0 {
		if _, known := stateTexts[r.Services[i].State]; known {
			s.State, s.Died = r.Services[i].State, r.Services[i].Died
		}
	}

	if i := slices.IndexFunc(r.Units, func(u rpc.UnitReport) bool { return QualifyUnit(u.Unit) == unit }); i >= 0 {
		u := r.Units[i]
		s.Due = true
		s.Pending = u.Pending
		s.Restart = u.Restart
		s.Since = u.Since.UnixMilli()
	}
	return s
}

var stateTexts = map[rpc.ServiceState]string{
	rpc.ServiceActive:   "has not finished its restart",
	rpc.ServiceStarting: "is starting",
	rpc.ServiceStopped:  "is down",
	rpc.ServiceAbsent:   "is not installed",
	rpc.ServiceUnknown:  "is in an unknown state",
}

// isDown reports whether the unit is known to be out of service: starting, stopped or not installed.
func (s Status) isDown() bool {
	return s.State == rpc.ServiceStarting || s.State == rpc.ServiceStopped || s.State == rpc.ServiceAbsent
}

// isUnknown reports whether it is unknown if the unit is running.
func (s Status) isUnknown() bool { return s.State != rpc.ServiceActive && !s.isDown() }

// isUsing reports whether a node with status s may still be performing the restart that t permits. The
// permission t covers a single restart. If another restart has become necessary since, the node needs a
// new permission.
func (s Status) isUsing(t state.RestartPermit) bool {
	if s.State == rpc.ServiceActive {
		return s.Due && (s.Since == t.Due || t.Due == 0)
	}
	return s.State == rpc.ServiceStarting || s.Pending
}

// HasDied reports whether a unit exited during its last reload or restart, and has not run since.
func HasDied(r *rpc.GrantsReport, unit string) bool {
	return unit != "" && slices.ContainsFunc(r.Services, func(s rpc.ServiceReport) bool { return s.Died && s.Unit == unit })
}

// ListDead returns the units in a node's grants that exited during their last reload or restart, and
// have not run since.
func ListDead(list *grants.List, r *rpc.GrantsReport) (units []string) {
	for _, i := range list.Items {
		if !slices.Contains(units, i.Unit()) && HasDied(r, i.Unit()) {
			units = append(units, i.Unit())
		}
	}
	return units
}

// DescribeDeath returns a human-readable explanation of how a unit has exited or failed.
func DescribeDeath(r *rpc.GrantsReport, unit string) string {
	if FindService(r, unit).StartLimit {
		return "unit " + unit + " has reached its start limit (StartLimitBurst), and stays down until: " + FormatStart(r, unit)
	}

	switch FindService(r, unit).Failure {
	case rpc.FailureStarts:
		return "unit " + unit + " has failed: its starts keep failing, and none has lasted 30 seconds"
	case rpc.FailureTurn:
		return "unit " + unit + " has failed: two minutes after its restart, it did not run steadily, or the port of its check did not answer"
	}

	if !HasDied(r, unit) {
		return "unit " + unit + " has failed, and Rolekey starts no unit"
	}
	return "unit " + unit + " ended at its last reload or restart, and does not run"
}

// FormatStart returns the shell command that starts a failed unit on its node. If systemd has already
// started the unit, it returns the command that shows why the unit fails.
func FormatStart(r *rpc.GrantsReport, unit string) string {
	start := "systemctl start " + safetext.QuoteWord(unit)
	if FindService(r, unit).StartLimit {
		return "systemctl reset-failed " + safetext.QuoteWord(unit) + " && " + start
	}
	if FindService(r, unit).Failure != "" {
		return "systemctl status " + safetext.QuoteWord(unit)
	}
	return start
}

// FindService returns the entry for unit in a node's report, or the zero value if there is none.
func FindService(r *rpc.GrantsReport, unit string) rpc.ServiceReport {
	if i := slices.IndexFunc(r.Services, func(s rpc.ServiceReport) bool { return s.Unit == unit }); i >= 0 && unit != "" {
		return r.Services[i]
	}
	return rpc.ServiceReport{}
}

// ListStale returns the grants whose unit is running with an outdated certificate revocation list.
func ListStale(list *grants.List, r *rpc.GrantsReport) (items []*grants.Item) {
	for _, i := range list.Items {
		if (Service{Item: i, Report: r}).hasStaleCRL() {
			items = append(items, i)
		}
	}
	return items
}

// hasStaleCRL reports whether the node says that the service's unit has run since before the last change
// to the grant's revocation lists.
func (s Service) hasStaleCRL() bool {
	return s.Item.Authority() != "" && slices.Contains(FindService(s.Report, s.Item.Unit()).StaleCRL, s.Item.Name)
}
