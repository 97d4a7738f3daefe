package access

import (
	"fmt"
	"slices"

	"rolekey/internal/report/fault"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Maximum lengths of the lists that the master keeps from a node's access report.
const (
	maxConnections = 2000
	maxLeftovers   = 500
	maxDenials     = 500
	maxSharedFiles = 16
	maxProblems    = 8
)

// limitReport truncates the lists in a node's access report, because the node may be hostile. If it
// truncates the key lines, shared files, connections or sessions, it adds a problem to the report,
// which marks the report as incomplete.
func limitReport(r rpc.AccessReport) rpc.AccessReport {
	keys, logins := &r.RootKeys, &r.Logins
	keys.Problems = cutList(keys.Problems, maxProblems, nil)
	logins.Problems = cutList(logins.Problems, maxProblems, nil)

	keys.Keys = cutList(keys.Keys, rpc.MaxRootKeys, &keys.Problems)
	for i, line := range keys.Keys {
		if len(line.From) > rpc.MaxFromAddresses {
			keys.Keys[i].From = nil
		}
	}

	keys.Shared = cutList(keys.Shared, maxSharedFiles, &keys.Problems)
	for i := range keys.Shared {
		nodes := cutList(keys.Shared[i].Nodes, state.MaxNodes, &keys.Problems)
		slices.SortFunc(nodes, state.CompareID)
		keys.Shared[i].Nodes = slices.Compact(nodes)
	}

	logins.Connections = cutList(logins.Connections, maxConnections, &logins.Problems)
	logins.Leftovers = cutList(logins.Leftovers, maxLeftovers, &logins.Problems)
	logins.Unknown = cutList(logins.Unknown, maxLeftovers, &logins.Problems)
	logins.Unfinished = cutList(logins.Unfinished, maxConnections, &logins.Problems)
	logins.Unchecked = limitChecks(logins.Unchecked)
	if len(logins.Ended) > maxConnections {
		logins.Ended = nil
	}

	r.Denied = cutList(r.Denied, maxDenials, nil)
	r.Search = limitSearch(r.Search)
	return r
}

// cutList returns a copy of the first limit elements of list. If that drops elements and problems is
// not nil, it appends a message to *problems.
func cutList[T any](list []T, limit int, problems *[]string) []T {
	needsProblem := len(list) > limit && problems != nil
	if needsProblem {
		problem := fmt.Sprintf("the report has a list of %d items, and the limit is %d", len(list), limit)
		*problems = append(*problems, problem)
	}
	return slices.Clone(list[:min(len(list), limit)])
}

// Limits on what the master keeps from the results of a node's search for revoked keys.
const (
	maxOffers  = 200
	maxNotes   = 8
	maxChecks  = 32
	maxSubject = 80 // maximum length of a check's subject, such as an account name, in bytes
)

func limitSearch(s *rpc.KeySearch) *rpc.KeySearch {
	if s == nil {
		return nil
	}
	c := *s
	c.Offers = cutList(s.Offers, maxOffers, nil)
	c.Accounts = cutList(s.Accounts, rpc.MaxAccountKeys, nil)
	c.Notes = cutList(s.Notes, maxNotes, nil)
	c.Unchecked = limitChecks(s.Unchecked)
	return &c
}

// exceedsLimits reports whether s has more results than limitSearch keeps.
func exceedsLimits(s *rpc.KeySearch) bool {
	if s == nil {
		return false
	}
	return len(s.Offers) > maxOffers || len(s.Accounts) > rpc.MaxAccountKeys || len(s.Unchecked) > maxChecks
}

func limitChecks(list []fault.Unchecked) []fault.Unchecked {
	list = cutList(list, maxChecks, nil)
	for i, c := range list {
		list[i].Subject = safetext.Shorten(safetext.Line(c.Subject), maxSubject)
		list[i].Reason = quote(c.Reason)
	}
	return list
}
