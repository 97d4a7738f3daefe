package auditlog

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"rolekey/internal/report/audit"
	"rolekey/internal/safetext"
)

// foldSpan is the longest time between the first and the last event of a row.
const foldSpan = time.Minute

// maxListed is the largest number of callers, addresses or other values that one phrase lists.
const maxListed = 3

// row is a row of the table of events. It stands for one or more lines of the logs.
type row struct {
	time            time.Time
	act             audit.Act
	node, who, what string
	request         string // empty if the lines have no common request
}

// foldKey is equal for the lines that may share a row.
type foldKey struct {
	act                audit.Act
	outcome            audit.Outcome
	op, code           string
	node, remote, whom string
}

// findFoldKey returns the key of l. canFold is false if l always has a row of its own.
func findFoldKey(l *audit.Line, foldsRefusals bool) (key foldKey, canFold bool) {
	key = foldKey{act: l.Act, outcome: l.Outcome, op: l.Op, code: string(l.Code)}
	if l.Act != audit.SessionsEnded {
		return key, l.Act == audit.RPCRefused && foldsRefusals
	}

	// A connection has a line for each of its sshd processes. The client's address and port identify it.
	key.node, key.remote = l.Node, l.Remote
	key.whom = cmp.Or(l.Person, l.Before["possible_person"])
	return key, l.Remote != ""
}

// foldLines groups the lines that share a row: those of one closed connection and, if foldsRefusals is set, similar
// refused calls. lines must be sorted by time. The groups have the order of their first lines.
func foldLines(lines []audit.Line, foldsRefusals bool) (groups [][]*audit.Line) {
	latest := map[foldKey]int{} // the index of the latest group for each key
	for i := range lines {
		l := &lines[i]
		key, canFold := findFoldKey(l, foldsRefusals)
		if g, ok := latest[key]; ok && canFold && l.Time.Sub(groups[g][0].Time) <= foldSpan {
			groups[g] = append(groups[g], l)
			continue
		}

		if canFold {
			latest[key] = len(groups)
		}
		groups = append(groups, []*audit.Line{l})
	}
	return groups
}

// makeRow returns the row for one group of foldLines. nodeNames maps the UUIDs of nodes to their names.
func makeRow(group []*audit.Line, nodeNames map[string]string) row {
	first := group[0]
	if first.Act == audit.RPCRefused && len(group) > 1 {
		return summarizeRefusals(group, nodeNames)
	}
	return row{first.Time, first.Act, first.Node, nameCaller(first, nodeNames), describeEvent(first), first.RequestID}
}

// summarizeRefusals returns the row for several refused calls with the same method and code. It names their callers
// and addresses as far as they fit, so that a stranger stands out among the calls of "gnt-cluster verify".
func summarizeRefusals(group []*audit.Line, nodeNames map[string]string) row {
	nodes := listRarestFirst(group, func(l *audit.Line) string { return l.Node })
	callers := listRarestFirst(group, func(l *audit.Line) string { return nameCaller(l, nodeNames) })
	requests := listRarestFirst(group, func(l *audit.Line) string { return cmp.Or(l.RequestID, "-") })

	sum := *group[0]
	sum.Daemon = safetext.JoinWithCount(listRarestFirst(group, func(l *audit.Line) string { return l.Daemon }), maxListed, " and ", " and %d more")
	sum.Remote = safetext.JoinNames(listRarestFirst(group, readClientAddress), maxListed)
	for _, l := range group[1:] {
		sum.Count += l.Count
	}

	r := row{time: sum.Time, act: sum.Act, node: nodes[0], who: callers[0]}
	r.what = fmt.Sprintf("%d times: %s", len(group), describeEvent(&sum))
	if len(nodes) > 1 {
		r.node = fmt.Sprintf("%d nodes", len(nodes))
	}
	if len(callers) > 1 {
		r.who = fmt.Sprintf("%d callers", len(callers))
		r.what += "; callers: " + safetext.JoinNames(callers, maxListed)
	}
	if len(requests) == 1 {
		r.request = sum.RequestID
	}
	return r
}

// readClientAddress returns the address from which the request of l came, without the port.
func readClientAddress(l *audit.Line) string {
	if remote, err := netip.ParseAddrPort(l.Remote); err == nil {
		return remote.Addr().String()
	}
	return l.Remote
}

// listRarestFirst returns the distinct texts that read returns for the lines, sorted by how often they occur. It
// returns the empty text only if there is no other.
func listRarestFirst(lines []*audit.Line, read func(*audit.Line) string) (texts []string) {
	counts := map[string]int{}
	for _, l := range lines {
		text := read(l)
		if counts[text] == 0 && text != "" {
			texts = append(texts, text)
		}
		counts[text]++
	}
	if len(texts) == 0 {
		return []string{""}
	}

	slices.SortStableFunc(texts, func(a, b string) int { return cmp.Compare(counts[a], counts[b]) })
	return texts
}
