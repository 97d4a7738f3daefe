package ops

import (
	"encoding/json"
	"slices"

	"rolekey/masterd/opcode"
)

// PassesDrain reports whether a job with these operations is accepted even while the queue is drained
// (closed to new jobs). Each operation must be a ClusterRedistConf with EvenIfDrained set. That
// operation does not change the state.
func PassesDrain(bodies []json.RawMessage) bool {
	return !slices.ContainsFunc(bodies, func(body json.RawMessage) bool {
		op, err := ClusterRedistConf.Decode(body)
		return err != nil || opcode.ID(body) != ClusterRedistConf.ID || !op.EvenIfDrained
	})
}
