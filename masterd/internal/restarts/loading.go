package restarts

import (
	"slices"

	"rolekey/internal/grants"
	"rolekey/rpc"
)

// Loading says how far a unit is with loading a change of its files.
type Loading int

// The states of loading. In those from LoadingUndelivered on, the unit keeps its former files.
const (
	LoadingDone        Loading = iota // nothing is due, which confirms nothing
	LoadingUndecided                  // nothing speaks against the unit, but a later report may
	LoadingUndelivered                // the node has not confirmed that it has the new files
	LoadingDue                        // the reload or restart runs, or waits for its turn
	LoadingBlocked                    // the restart waits for a unit that is down or unknown elsewhere
	LoadingFailed                     // the reload or restart has failed, or the program has ignored it
)

// KeepsFormerFiles reports whether the unit must be taken to run with its former files.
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

// JudgeSecrets says whether a unit runs with earlier secrets than those in its node's list.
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
	case !hasValues && isStopped: // It may yet start with the earlier value.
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

// lacksValue reports whether the node's disk lacks the present value of the grant's secret. The
// oldest releases do not say which value they have.
func (s Service) lacksValue() bool {
	value := s.findFiles().Value
	return !s.HasFiles() || (!value.IsZero() && value != s.Item.Value)
}
