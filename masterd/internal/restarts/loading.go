package restarts

import (
	"slices"

	"rolekey/internal/grants"
	"rolekey/rpc"
)

// Loading describes a systemd unit's progress in loading its changed files.
type Loading int

// The values of Loading. From LoadingUndelivered onwards, the unit is assumed to be still using its old
// files.
const (
	LoadingDone        Loading = iota // no reload or restart is pending; not proof that the files were loaded
	LoadingUndecided                  // no problem is known yet, but a later report may show one
	LoadingUndelivered                // the node has not confirmed that it has the new files
	LoadingDue                        // the reload or restart is running or queued
	LoadingBlocked                    // the restart waits because the unit is down or unknown on another node
	LoadingFailed                     // the reload or restart has failed, or the program has ignored it
)

// KeepsFormerFiles reports whether the unit must be assumed to be still running with its old files.
func (l Loading) KeepsFormerFiles() bool { return l >= LoadingUndelivered }

// JudgeLoading returns the state of a unit's reload or restart. Without systemd it is LoadingDone,
// because the node cannot tell whether the unit runs.
func JudgeLoading(r *rpc.GrantsReport, unit string) Loading {
	at := slices.IndexFunc(r.Units, func(u rpc.UnitReport) bool { return u.Unit == unit })
	switch {
	case at < 0 || r.Units[at].Manual:
		return LoadingDone
	case r.Units[at].Blocked:
		return LoadingBlocked
	case IsPending(r.Units[at]):
		return LoadingDue
	}
	return LoadingFailed
}

// JudgeSecrets determines whether unit has loaded the current values of its secrets. list holds the
// grants of the unit's node, and r is that node's report.
func JudgeSecrets(list *grants.List, r *rpc.GrantsReport, unit string) Loading {
	var services []Service
	for _, i := range list.Items {
		if i.Unit() == unit && i.Secret != "" {
			services = append(services, Service{Item: i, Report: r})
		}
	}

	hasValues := r.List == list.Digest() && !slices.ContainsFunc(services, Service.lacksValue)
	isStopped := IsStopped(FindService(r, unit))
	startedEarlier := func(s Service) bool { return !s.HasStartedWith(grants.PartValue) }
	switch {
	case !hasValues && isStopped: // the stopped unit could still be started with the old secret
		return LoadingUndecided
	case !hasValues:
		return LoadingUndelivered
	case isStopped:
		return LoadingDone
	case len(services) > 0 && !slices.ContainsFunc(services, startedEarlier) && !HasLostFiles(r, unit):
		return LoadingDone
	}

	loading := JudgeLoading(r, unit)
	for _, s := range services {
		switch s.FindUnopened(grants.PartValue).State {
		case rpc.UnopenedLoading:
			loading = max(loading, LoadingUndecided)
		case rpc.UnopenedStale:
			loading = LoadingFailed
		}
	}
	return loading
}

// lacksValue reports whether the node's disk lacks the current value of the grant's secret. A zero
// digest is not treated as a mismatch, because the oldest releases do not report the digest.
func (s Service) lacksValue() bool {
	value := s.findFiles().Value
	return !s.HasFiles() || (!value.IsZero() && value != s.Item.Value)
}
