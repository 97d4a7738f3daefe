package leader

import (
	"context"

	"rolekey/cluster"
	"rolekey/masterd/access"
	"rolekey/rpc"
)

// fetchKeyFiles asks a node for the lines in root's authorized keys files that Rolekey did not write.
// It also stores the answer for the list of remaining access, because the node may be unreachable by
// the time one of these keys is revoked.
func (l *Leader) fetchKeyFiles(ctx context.Context, id cluster.NodeID) (rpc.RootKeysReply, error) {
	n := l.cfg.Raft.State().Node(id)
	if n == nil {
		return l.cfg.Nodes.RootKeys(ctx, id)
	}

	lastRequest := l.access.getAnswers(n).number
	reply, err := l.FetchRootKeys(ctx, id)
	if err != nil {
		return reply, err
	}

	files := access.LimitKeyFiles(reply)
	l.access.updateAnswers(n, func(a *accessAnswers) {
		hasNewerReport := a.stored > lastRequest
		wouldLoseLines := len(files.Problems) > 0 && a.keyFiles != nil && len(a.keyFiles.Problems) == 0
		if !hasNewerReport && !wouldLoseLines {
			a.keyFiles = files
			a.keyFilesAfter = lastRequest
		}
	})
	return reply, nil
}

// RootKeys implements engine.Master.
func (w worker) RootKeys(ctx context.Context, id cluster.NodeID) (rpc.RootKeysReply, error) {
	return w.l.fetchKeyFiles(ctx, id)
}

// RootKeys implements required.ByVerify.
func (v verifier) RootKeys(ctx context.Context, id cluster.NodeID) (rpc.RootKeysReply, error) {
	return v.l.fetchKeyFiles(ctx, id)
}
