package auditsearch

import (
	"encoding/json"
	"maps"
	"slices"
	"sync"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
)

// Merger merges the results that several nodes have returned for one query. It does not trust them, and its
// memory is bounded by the query's limit and MaxBytes. Its methods may be called concurrently.
type Merger struct {
	query Query

	mu    sync.Mutex
	found newest
	isCut bool // a node has reported that its result was cut
	gaps  map[cluster.Name][]Gap
}

// NewMerger returns a Merger for q, which must have passed Query.Check.
func NewMerger(q Query) *Merger {
	return &Merger{query: q, found: newest{limit: q.Limit}, gaps: map[cluster.Name][]Gap{}}
}

// Add merges the result of one node, and keeps no reference to it.
// Each event gets that node's name, whatever name it had. An event that
// is invalid or exceeds the limit is counted as damaged. An event that does not match the query is dropped.
func (m *Merger) Add(node cluster.Name, r Result) {
	m.mu.Lock()
	defer m.mu.Unlock()

	events := r.Events[max(0, len(r.Events)-m.query.Limit):]
	damaged := int64(len(r.Events) - len(events))
	for i, text := range events {
		l, ok := decodeLine(text)
		if !ok || !isDaemon(l.Daemon) {
			damaged++
			continue
		}

		l.Node = string(node)
		if m.query.mayMatch(l) && !m.found.add(l, l.Node, int64(i)) {
			damaged++
		}
	}

	gaps := cleanGaps(r.Gaps)
	if damaged > 0 {
		gaps.add(Gap{Kind: LinesDamaged, Daemon: noded, Count: damaged})
	}
	m.gaps[node] = gaps
	m.isCut = m.isCut || r.Cut
}

// Finish returns the newest events of all nodes, with the oldest first. The findings name the gaps in the
// nodes' logs, and a limit that was reached.
func (m *Merger) Finish() ([]json.RawMessage, finding.List) {
	m.mu.Lock()
	defer m.mu.Unlock()

	findings := finding.List{}
	for _, node := range slices.Sorted(maps.Keys(m.gaps)) {
		findings = append(findings, DescribeGaps(node, m.gaps[node])...)
	}

	events, cut := m.found.list()
	if cut || m.isCut {
		findings = append(findings, describeLimit(len(events), m.query.Limit))
	}
	return events, findings.GroupByCause()
}
