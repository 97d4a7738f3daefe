package engine

import (
	"encoding/json"
	"slices"

	"rolekey/internal/report/finding"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// The result of an operation is a list of (kind, value) pairs. The remote API returns them with the job,
// for scripts that do not read its findings.

// WholeCluster replaces the node name in an "incomplete" result if the finding is not about a
// particular node.
const WholeCluster = "the cluster"

// addOpenResults converts the findings that make the job incomplete into (kind, value) pairs, and
// appends them to the results of the operations that have succeeded.
func (r *Run) addOpenResults() {
	unreachable := map[string]bool{}
	for _, u := range r.ListUnreachable() {
		unreachable[u.Node] = true
	}

	for op, status := range r.Update.OpStatus {
		if status != state.JobSuccess {
			continue
		}

		values := map[string][]string{}
		for _, p := range r.reports {
			if p.op == op && !p.Advisory {
				kind, more := p.listResults()
				values[kind] = append(values[kind], more...)
			}
		}
		values[opcode.ResultIncomplete] = slices.DeleteFunc(values[opcode.ResultIncomplete], func(node string) bool { return unreachable[node] })

		for _, kind := range []string{opcode.ResultRotationWaits, opcode.ResultNotLocked, opcode.ResultIncomplete} {
			list := slices.Compact(values[kind])
			if kind == opcode.ResultIncomplete {
				// Only the list for ResultIncomplete is truncated here. The other kinds of results are
				// limited by the code that reports them.
				slices.Sort(list)
				list = LimitNames(slices.Compact(list), MaxNamed)
			}
			r.AppendResults(op, kind, list)
		}
	}
}

// listResults returns the kind and the values of the result pairs for a non-advisory finding. Unless
// p.result specifies a pair, the finding's nodes are reported as incomplete.
func (p report) listResults() (kind string, values []string) {
	if p.result[0] != "" {
		return p.result[0], p.result[1:]
	}
	values = p.ListNames(finding.KindNode)
	if len(values) == 0 {
		values = []string{WholeCluster}
	}
	return opcode.ResultIncomplete, values
}

// AppendResults extends the result of the finished operation with index op. It appends one (kind,
// value) pair for each given value. If the existing result is anything other than a list of pairs, it
// is discarded, because clients would interpret such a result as a complete success.
func (r *Run) AppendResults(op int, kind string, values []string) {
	if len(values) == 0 {
		return
	}
	var pairs [][2]string
	if json.Unmarshal(r.Update.OpResult[op], &pairs) != nil {
		pairs = nil
	}
	for _, value := range values {
		pairs = append(pairs, [2]string{kind, value})
	}
	r.Update.OpResult[op], _ = json.Marshal(pairs) // strings can always be encoded
}
