package engine

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/rpc"
)

// A node that cannot serve calls yet, as after a change of master, is asked again every notReadyPause for
// up to notReadyLimit.
const (
	notReadyLimit = time.Second
	notReadyPause = 50 * time.Millisecond
)

// JudgeSSHD asks a node whether its sshd would refuse the keys in req. After an error, that is not known.
func (r *Run) JudgeSSHD(ctx context.Context, node cluster.NodeID, req rpc.SSHJudgeRequest) (reply rpc.SSHJudgeReply, err error) {
	err = RetryWhile(ctx, notReadyLimit, notReadyPause, IsNotReady, func() (err error) {
		reply, err = r.Master.SSHJudge(ctx, node, req)
		return err
	})

	reply.KeyType = reply.KeyType.LimitSize()
	return reply, err
}
