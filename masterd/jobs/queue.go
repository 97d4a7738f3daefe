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

// CancelingUpdate returns the update that requests the cancellation of job id.
func CancelingUpdate(id int64) state.JobUpdate {
	return engine.CancelingUpdate(id)
}

// Cancelable returns nil if job id can still be canceled, and otherwise an error that explains why not.
func Cancelable(s *state.State, id int64) error {
	return ops.Cancelable(s, id)
}

// PassesDrain reports whether a job with the given operations is accepted while the job queue is
// drained. Such a job must change nothing, and must explicitly ask to bypass the drain.
func PassesDrain(bodies []json.RawMessage) bool {
	return ops.PassesDrain(bodies)
}

// Renews reports whether a job renews keys or certificates.
func Renews(j *state.Job) bool {
	return slices.ContainsFunc(j.Ops, func(op json.RawMessage) bool { return opcode.ID(op) == opcode.ClusterRenewCrypto })
}
