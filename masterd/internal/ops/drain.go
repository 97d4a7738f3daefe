package ops

import (
	"encoding/json"
	"slices"

	"rolekey/masterd/opcode"
)

// PassesDrain reports whether a job with these operations is accepted although the queue is drained.
// Each operation must be a ClusterRedistConf, which changes nothing, with EvenIfDrained set.
func PassesDrain(bodies []json.RawMessage) bool {
	return !slices.ContainsFunc(bodies, func(body json.RawMessage) bool {
		op, err := ClusterRedistConf.Decode(body)
		return err != nil || opcode.ID(body) != ClusterRedistConf.ID || !op.EvenIfDrained
	})
}
