package noded

import (
	"context"

	"rolekey/rpc"
)

// serveDisableLines comments out the lines of others that hold revoked keys of people.
func (m *member) serveDisableLines(ctx context.Context, q *rpc.Request) (any, error) {
	var req rpc.DisableLinesRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	var reply rpc.DisableLinesReply
	err := rpc.Effect(ctx, func() (err error) {
		reply, err = m.ssh.DisableLines(ctx, m.view(), &req)
		return err
	})
	if err == nil && !req.DryRun {
		reply.Problems = append(reply.Problems, m.endConnectionsOfLines(ctx, reply.Lines)...)
	}
	return reply, err
}
