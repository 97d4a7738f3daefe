package leader

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// handoverPause is the delay between the steps that make the target of a leadership transfer a voter.
const handoverPause = 50 * time.Millisecond

// HandOver transfers leadership to the given candidate, first making it a voter if it is not one. It
// reports each step by passing a progress message to the callback did.
func (l *Leader) HandOver(ctx context.Context, to *state.Node, did func(format string, args ...any)) error {
	select {
	case l.moving <- struct{}{}:
		defer func() { <-l.moving }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}

	if err := l.giveVote(ctx, to, did); err != nil {
		return err
	}

	cluster.MarkUnsure(ctx) // an election that the transfer starts goes on after an error
	if err := l.cfg.Raft.Transfer(ctx, l.findServerID(to.UUID)); err != nil {
		return cluster.Errorf(cluster.CodeUnavailable, "node %s did not take leadership over: %v", to.Name, err).
			WithHint("this node leads on, or another one does: gnt-cluster getmaster; the command may be run again")
	}
	did("handed leadership to %s", to.Name)
	return nil
}

// giveVote makes the given candidate a voter, by carrying out the steps that roles.NextHandover
// returns. It reports each step through the callback did.
func (l *Leader) giveVote(ctx context.Context, to *state.Node, did func(format string, args ...any)) error {
	return task.Until(ctx, handoverPause, func() (bool, error) {
		if l.hasUnpublished() {
			return false, nil
		}

		step, ready := roles.NextHandover(l.probeVoters(ctx, to.UUID), to.UUID)
		switch {
		case ready:
			return true, nil
		case step.Blocked != "":
			return false, cluster.Errorf(cluster.CodeConflict, "Node %s cannot become master now: %s", to.Name, step.Blocked)
		case step.Kind == roles.VoterNone:
			return false, nil
		}

		did("%s %s in raft", step.Kind, to.Name)
		return false, l.takeStep(ctx, step)
	})
}
