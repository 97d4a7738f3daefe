package noded

import (
	"context"
	"fmt"

	"rolekey/cluster"
	"rolekey/noded/sshd"
	"rolekey/rpc"
)

// serveSSHJudge tells the master whether sshd's current configuration would refuse a key type, or keys of
// people.
func (m *member) serveSSHJudge(ctx context.Context, q *rpc.Request) (any, error) {
	var req rpc.SSHJudgeRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}

	ctx, cancel := detachCheck(ctx)
	defer cancel()

	var reply rpc.SSHJudgeReply
	if req.KeyType != nil {
		spec, err := cluster.ParseSSHKeySpec(req.KeyType.Type, req.KeyType.Bits)
		if err != nil {
			return nil, cluster.Errorf(cluster.CodeBadFormat, "%v", err)
		}
		if reply.KeyType, err = m.sshd.JudgeKeyType(ctx, m.keeper.View(), m.id.Node, spec); err != nil {
			return nil, cluster.Errorf(cluster.CodeConflict, "%v", err)
		}
	}

	_, err := m.sshd.ReadCurrent(ctx)
	if err == nil {
		reply.Refused, err = m.sshd.JudgePeople(ctx, sshd.SelectUnexpired(req.People, m.cfg.now()))
	}
	if err != nil {
		return nil, cluster.Errorf(cluster.CodeConflict, "%v", err)
	}
	return reply, nil
}

// checkFirstKeyType returns an error if this machine's sshd is known to refuse the key type of the cluster
// that r creates.
func (d *Daemon) checkFirstKeyType(ctx context.Context, r *rpc.InitRequest) error {
	if !r.SSHSetup || r.SSHReach == cluster.ReachNone {
		return nil
	}

	ctx, cancel := detachCheck(ctx)
	defer cancel()

	spec, err := cluster.ParseSSHKeySpec(r.SSHSettings().KeyType, r.SSHKeyBits)
	if err != nil {
		return err
	}

	// An sshd that cannot be judged does not prevent the init. The checks that follow it report that.
	faults, _ := d.sshd.JudgeFirstKeyType(ctx, r.Addresses[0], spec)
	if len(faults) == 0 {
		return nil
	}

	hint := "change that setting of sshd"
	if accepted, err := cluster.ParseSSHKeySpec(faults[0].KeyType, faults[0].KeyBits); err == nil {
		hint += ", or create the cluster with --ssh-key-type=" + accepted.Type
		if accepted.Bits != 0 {
			hint += fmt.Sprintf(" --ssh-key-bits=%d", accepted.Bits)
		}
	}
	return cluster.Errorf(cluster.CodeConflict, "node %s would refuse the cluster's SSH keys (%s), so nothing was changed: %s", r.Node, spec, faults.JoinTexts()).
		WithHint("%s", hint)
}
