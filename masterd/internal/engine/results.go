package engine

import (
	"cmp"
	"encoding/json"
	"slices"

	"rolekey/internal/finding"
	"rolekey/internal/finding/legacy"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// Commands up to 0.3.0, and all commands below state.LevelFindings, take their exit code from the
// pairs in the results of a job. An open finding becomes opcode.ResultIncomplete for each of its
// nodes, or else for the cluster. Only these codes have another released form.
const (
	CodeNotLocked     finding.Code = "not-locked"     // opcode.ResultNotLocked for each node
	CodeRotationWaits finding.Code = "rotation-waits" // opcode.ResultRotationWaits for each detail
	CodeKeysKnown     finding.Code = "keys-known"     // people are incomplete, too
)

// wholeCluster is incomplete if a finding names no node.
const wholeCluster = "the cluster"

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
			slices.Sort(values[kind])
			list := slices.Compact(values[kind])
			if kind == opcode.ResultIncomplete { // there are few candidates and authorities
				list = LimitNames(list, MaxNamed)
			}
			r.AppendResults(op, kind, list)
		}
	}
}

// listResults returns the pairs of an open finding.
func (p report) listResults() (kind string, values []string) {
	values = p.ListNames(finding.KindNode)
	switch {
	case p.access != nil: // its holder may be a node, too
		values = []string{cmp.Or(string(p.access.Node), wholeCluster)}
	case p.Code == CodeNotLocked:
		return opcode.ResultNotLocked, values
	case p.Code == CodeRotationWaits:
		return opcode.ResultRotationWaits, p.ListDetails()
	case p.Code == CodeKeysKnown:
		for _, name := range p.ListPeople() {
			values = append(values, legacy.FormatIncompletePerson(name))
		}
	}
	if len(values) == 0 {
		values = []string{wholeCluster}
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
