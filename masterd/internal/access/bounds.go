package access

import (
	"fmt"
	"slices"

	"rolekey/internal/safetext"
	"rolekey/internal/unchecked"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Limits of what the master keeps of a report.
const (
	maxConnections = 2000
	maxLeftovers   = 500
	maxDenials     = 500
	maxSharedFiles = 16
	maxProblems    = 8
)

// limitReport cuts the lists of a report. A list that was cut is incomplete.
func limitReport(r rpc.AccessReport) rpc.AccessReport {
	keys, logins := &r.RootKeys, &r.Logins
	keys.Problems, logins.Problems = cutList(keys.Problems, maxProblems, nil), cutList(logins.Problems, maxProblems, nil)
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
	r.Denied, r.Search = cutList(r.Denied, maxDenials, nil), limitSearch(r.Search)
	return r
}

// cutList copies the beginning of a list, and adds a problem if there is more. problems may be nil.
func cutList[T any](list []T, limit int, problems *[]string) []T {
	if len(list) > limit && problems != nil {
		*problems = append(*problems, fmt.Sprintf("the report has a list of %d items, and the limit is %d", len(list), limit))
	}
	return slices.Clone(list[:min(len(list), limit)])
}

// Limits of what the master keeps of a node's search.
const (
	maxOffers  = 200
	maxNotes   = 8
	maxChecks  = 32
	maxSubject = 80 // bytes
)

func limitSearch(s *rpc.KeySearch) *rpc.KeySearch {
	if s == nil {
		return nil
	}
	c := *s
	c.Offers, c.Accounts, c.Notes = cutList(s.Offers, maxOffers, nil), cutList(s.Accounts, rpc.MaxAccountKeys, nil), cutList(s.Notes, maxNotes, nil)
	c.Unchecked = limitChecks(s.Unchecked)
	return &c
}

// exceedsLimits reports whether limitSearch drops results.
func exceedsLimits(s *rpc.KeySearch) bool {
	return s != nil && (len(s.Offers) > maxOffers || len(s.Accounts) > rpc.MaxAccountKeys || len(s.Unchecked) > maxChecks)
}

func limitChecks(list []unchecked.Check) []unchecked.Check {
	list = cutList(list, maxChecks, nil)
	for i, c := range list {
		list[i].Subject, list[i].Reason = safetext.Shorten(safetext.Line(c.Subject), maxSubject), quote(c.Reason)
	}
	return list
}
