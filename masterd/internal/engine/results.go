package engine

import (
	"encoding/json"
	"slices"

	"rolekey/internal/finding"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// Commands up to 0.3.0, and all commands below state.LevelFindings, take their exit code from the
// pairs in the results of a job.

// WholeCluster is incomplete if a finding names no node.
const WholeCluster = "the cluster"

// addOpenResults adds the open findings to the results of the operations that have succeeded.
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
			if kind == opcode.ResultIncomplete { // the callers limit the other kinds
				slices.Sort(list)
				list = LimitNames(slices.Compact(list), MaxNamed)
			}
			r.AppendResults(op, kind, list)
		}
	}
}

// listResults returns the pairs of an open finding. By default its nodes are incomplete.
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

// AppendResults appends one pair for each value to the result of an operation that has ended. It
// replaces a result that is no list of pairs, which would read as complete.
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
