package ops

import (
	"encoding/json"
	"slices"

	"rolekey/masterd/opcode"
)

// PassesDrain reports whether a drained queue accepts a job: one that changes nothing
// and says that it wants this.
func PassesDrain(bodies []json.RawMessage) bool {
	return !slices.ContainsFunc(bodies, func(body json.RawMessage) bool {
		op, err := ClusterRedistConf.Decode(body)
		return err != nil || opcode.ID(body) != ClusterRedistConf.ID || !op.EvenIfDrained
	})
}
