package leader

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/masterd/health"
	"rolekey/masterd/stall"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Below cluster.MinFeatureLevel the master is parked: it serves reads, maps and beacons, refuses changes,
// and runs no jobs. It raises the level to exactly that minimum as soon as findObstacles finds nothing.
//
// The rule for this raise is laxer than the rule for later ones, because a parked cluster cannot set a
// node offline or remove it. So a node that does not answer is ignored, together with its hold tag.

// isParked reports whether the cluster's feature level is too low for changes.
func (l *Leader) isParked() bool { return l.cfg.Raft.State().FeatureLevel < cluster.MinFeatureLevel }

// FindParked returns a report on why this master refuses changes, or nil if it is not parked. It
// contacts no node.
func (l *Leader) FindParked() *stall.Report {
	level := l.cfg.Raft.State().FeatureLevel
	if level >= cluster.MinFeatureLevel {
		return nil
	}

	report := &stall.Report{
		Parked: fmt.Sprintf("The cluster is at feature level %d, and this release needs level %d", level, cluster.MinFeatureLevel),
	}
	if o := l.obstacles.Load(); o != nil {
		report.Parked += ". The master raises the level by itself, but " + strings.Join(o.causes, "; ")
		report.Remedies = slices.Clone(o.remedies)
	}
	report.Remedies = append(report.Remedies, stall.AdviseDeny())
	return report
}

// checkParked returns an error if this master is parked, unless a command of this kind from actor keeps
// the cluster running as it is. No such command gives anybody new access.
func (l *Leader) checkParked(kind, actor string) error {
	switch kind {
	case state.KindNodeCerts, state.KindGrantIssue: // the certificates of nodes and services must not expire
		return nil
	case state.KindFeatureLevel,
		state.KindNodeChange,                     // the hold tag
		state.KindSetMaster, state.KindSetVoters, // a failover, and the replacement of a dead voter
		state.KindRestartPermit, // a service may need a restart to use its renewed certificate
		state.KindOverruled:     // suspends the revoked access that a recovery has brought back
		if actor == selfActor {
			return nil
		}
	}

	if report := l.FindParked(); report != nil {
		return report.Refuse("")
	}
	return nil
}

// afterParking returns a loop that waits until this master is not parked, and then runs loop.
func (l *Leader) afterParking(loop func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for changed := l.cfg.Raft.Watch(); l.isParked(); changed = l.cfg.Raft.Watch() {
			select {
			case <-changed:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		return loop(ctx)
	}
}

// obstacles says what keeps the feature level below cluster.MinFeatureLevel, and how to remove it. It
// contains no text that a node has supplied.
type obstacles struct {
	causes   []string
	remedies []finding.Remedy
}

func (o *obstacles) add(cause string, remedies ...finding.Remedy) {
	o.causes = append(o.causes, cause)
	o.remedies = append(o.remedies, remedies...)
}

// unpark raises the feature level to cluster.MinFeatureLevel if the daemons' answers allow it. Otherwise
// it records the obstacles for FindParked.
func (l *Leader) unpark(ctx context.Context, answers []levelAnswer) {
	// An evicted candidate may be hostile, and must not be able to prevent its own removal.
	answers = slices.DeleteFunc(slices.Clone(answers), func(a levelAnswer) bool { return l.isEvicted(a.node.UUID) })
	found := findObstacles(l.cfg.Raft.State(), l.cfg.Self, l.viewVoters().RaftVoters, answers)
	if len(found.causes) == 0 {
		if l.raiseLevel(ctx, cluster.MinFeatureLevel) == nil {
			return
		}
		found.add("its last attempt has failed",
			finding.RunOnNode(l.cfg.Raft.State().NameOf(l.cfg.Self), "journalctl --unit=rolekey-masterd --lines=20").WithCondition("to find the cause"))
	}

	before := l.obstacles.Swap(&found)
	isNews := before == nil || !slices.Equal(before.causes, found.causes)
	if report := l.FindParked(); report != nil && isNews && ctx.Err() == nil {
		l.cfg.Log.Error("changes have stopped", zap.String("cause", report.Parked), zap.String("remedy", report.FormatRemedies()))
	}
}

// findObstacles returns what keeps the master, self, from raising the feature level to
// cluster.MinFeatureLevel. There are three causes: a node answers that it holds the level, an online node
// answers with a lower level, or too few voters answer with that level.
//
// An older masterd stops when it gets the command that raises the level. So the others must form a
// majority, both of raftVoters, who commit the command, and of the voters in st, who sign maps and beacons.
func findObstacles(st *state.State, self cluster.NodeID, raftVoters []cluster.NodeID, answers []levelAnswer) (o obstacles) {
	var holding, old []cluster.Name
	isReady := map[cluster.NodeID]bool{self: true}
	for _, a := range answers {
		if a.holds {
			holding = append(holding, a.node.Name)
		}
		if isTooOld(a.maxLevel) && !a.node.Flags.Offline && !slices.Contains(old, a.node.Name) {
			old = append(old, a.node.Name)
		}
		if a.daemon == rpc.Masterd && a.maxLevel >= cluster.MinFeatureLevel {
			isReady[a.node.UUID] = true
		}
	}

	if len(holding) > 0 {
		o.add("the file "+holdFile+" exists on "+joinNames(holding), adviseOnHolds(holding)...)
	}
	if len(old) > 0 {
		o.add("rolekey is too old on "+joinNames(old), health.AdviseUpgrade(joinNames(old)))
	}
	if len(o.causes) > 0 {
		o.remedies = append(o.remedies,
			finding.GiveAdvice("power it off, because a node that does not answer is ignored").WithCondition("if you cannot log in to such a node"))
		return o
	}

	for _, voters := range [][]cluster.NodeID{st.Voters(), raftVoters} {
		var silent []cluster.Name
		for _, id := range voters {
			if !isReady[id] {
				silent = append(silent, st.NameOf(id))
			}
		}
		if 2*len(silent) >= len(voters) {
			o.add("it needs a majority of the voters, and masterd does not answer on "+joinNames(silent),
				finding.GiveAdvice("start rolekey-masterd of this release on "+joinNames(silent)+", and run gnt-cluster unlock there if it is locked"))
			break
		}
	}
	return o
}

// holdFile is the file with which root on a node keeps the feature level from rising.
const holdFile = "/etc/rolekey/hold-feature-level"

// adviseOnHolds returns the remedies that remove holdFile from the given nodes.
func adviseOnHolds(nodes []cluster.Name) (list []finding.Remedy) {
	const condition = "if you will not roll back"
	if len(nodes) > finding.MaxNamed {
		return []finding.Remedy{finding.GiveAdvice("run rm -f " + holdFile + " on every node").WithCondition(condition)}
	}
	for _, name := range nodes {
		list = append(list, finding.RunOnNode(name, "rm "+holdFile).WithCondition(condition))
	}
	return list
}

func joinNames(nodes []cluster.Name) string { return safetext.JoinNames(nodes, finding.MaxNamed) }
