package jobs

import (
	"encoding/json"
	"slices"
	"time"

	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// Archivable returns the jobs to archive now.
func Archivable(s *state.State, now time.Time) (ids []int64) {
	return engine.Archivable(s, now)
}

// CancelingUpdate returns the update that asks for the end of a job.
func CancelingUpdate(id int64) state.JobUpdate {
	return engine.CancelingUpdate(id)
}

// Cancelable returns why a job cannot be canceled any more, or nil.
func Cancelable(s *state.State, id int64) error {
	return engine.Cancelable(s, id)
}

// PassesDrain reports whether a drained queue accepts a job: one that changes nothing
// and says that it wants this.
func PassesDrain(bodies []json.RawMessage) bool {
	return ops.PassesDrain(bodies)
}

// Renews reports whether a job renews keys or certificates.
func Renews(j *state.Job) bool {
	return slices.ContainsFunc(j.Ops, func(op json.RawMessage) bool { return opcode.ID(op) == opcode.ClusterRenewCrypto })
}
