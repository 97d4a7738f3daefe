package leader

import (
	"context"

	"rolekey/masterd/internal/ops"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// queueJob submits a job of one operation, for the cluster itself.
func queueJob[R any](ctx context.Context, l *Leader, request string, job *ops.Job[R], req R) error {
	op, err := job.Encode(req, opcode.Options{})
	if err != nil {
		return err
	}
	_, _, err = l.Change(ctx, state.KindJobSubmit, state.SubmitOp(op), state.Meta{Actor: selfActor, RequestID: request})
	return err
}
