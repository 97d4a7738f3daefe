package leader

import (
	"context"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

const (
	// levelPause is how long the master waits before it asks again whether all nodes are
	// upgraded.
	levelPause = 5 * time.Second
	// heldPause slows the polling while a node deliberately keeps the feature level from rising, which
	// may last for weeks. The interval is then heldPause times the number of nodes, but at least
	// levelPause.
	heldPause = 20 * time.Millisecond
)

// levelAnswer is one daemon's reply to the query for its feature level.
type levelAnswer struct {
	node     *state.Node
	daemon   rpc.Daemon
	maxLevel int // highest feature level that the daemon supports; 0 if it did not answer
	holds    bool
}

// followLevel polls the nodes until ctx is done. It records which of them hold the cluster's feature
// level back, and raises the level as soon as the nodes allow it.
func (l *Leader) followLevel(ctx context.Context) error {
	for told := ""; ; {
		st := l.cfg.Raft.State()
		answers := l.askLevels(ctx, st)
		l.recordHolds(ctx, answers)
		if l.isParked() {
			l.unpark(ctx, answers)
		}

		pause := levelPause
		st = l.cfg.Raft.State()
		if len(st.LevelHolders()) > 0 && !l.isParked() {
			pause = max(pause, time.Duration(len(st.Nodes))*heldPause)
		}

		switch level, holder := findAllowedLevel(st, answers); {
		case st.FeatureLevel < cluster.MinFeatureLevel: // unpark has logged the obstacles
		case level > st.FeatureLevel:
			_ = l.raiseLevel(ctx, level) // the next round tries again
		case st.FeatureLevel < cluster.FeatureLevel && holder != told && ctx.Err() == nil:
			l.cfg.Log.Info("the feature level stays", zap.Int("level", st.FeatureLevel), zap.String("held_back_by", holder))
			told = holder
		}

		if err := task.Pause(ctx, task.Align(pause), nil); err != nil {
			return err
		}
	}
}

// raiseLevel commits the given feature level, and logs the result.
func (l *Leader) raiseLevel(ctx context.Context, level int) error {
	_, _, err := l.Change(ctx, state.KindFeatureLevel, state.FeatureLevel{Level: level}, state.Meta{Actor: selfActor})
	if err == nil {
		l.cfg.Log.Info("the feature level is raised", zap.Int("level", level))
	} else if ctx.Err() == nil {
		l.cfg.Log.Warn("the feature level is not raised yet", zap.Int("level", level), zap.Error(err))
	}
	return err
}

// findAllowedLevel returns the highest feature level that all nodes allow, and the name of a node that
// prevents a higher one. The level is 0 if a node blocks any increase with the file hold-feature-level,
// did not answer, or was not asked.
//
// For an offline node, only such a block matters. Its supported level is ignored, so an offline node
// with an older release must be upgraded before it comes back.
func findAllowedLevel(st *state.State, answers []levelAnswer) (level int, holder string) {
	level = cluster.FeatureLevel
	asked := map[cluster.NodeID]bool{}
	for _, a := range answers {
		asked[a.node.UUID] = true
		switch n := st.Node(a.node.UUID); {
		case n == nil:
		case a.holds:
			return 0, string(n.Name)
		case a.maxLevel < level && !n.Flags.Offline:
			level = a.maxLevel
			holder = string(n.Name)
		}
	}

	for _, n := range st.SortedNodes() {
		if n.HoldsLevel() || !asked[n.UUID] {
			return 0, string(n.Name)
		}
	}
	return level, holder
}

// askLevels queries daemons for their feature levels in parallel. It queries a daemon only if the
// answer could raise the cluster's level, or could change the record of which nodes block an increase.
func (l *Leader) askLevels(ctx context.Context, st *state.State) (answers []levelAnswer) {
	mayRise := st.FeatureLevel < cluster.FeatureLevel
	for _, n := range st.SortedNodes() {
		// The node's last acknowledgement and the replicated state may disagree on whether the node
		// blocks a higher feature level. Ask the node in that case, because the acknowledgement may be
		// as old as the last beacon.
		if c := l.push.contacts.getContact(n.UUID); mayRise || (!c.At.IsZero() && c.Ack.HoldsLevel != n.HoldsLevel()) {
			answers = append(answers, levelAnswer{node: n, daemon: rpc.Noded})
		}
		if mayRise && n.Flags.MasterCandidate && n.UUID != l.cfg.Self {
			answers = append(answers, levelAnswer{node: n, daemon: rpc.Masterd})
		}
	}

	ctx, cancel := slack.WithTimeout(ctx, pushTimeout)
	defer cancel()
	return task.Map(answers, task.Unlimited, func(a levelAnswer) levelAnswer {
		a.maxLevel, a.holds = l.askLevel(ctx, rpc.Target{Node: a.node.UUID, Daemon: a.daemon})
		return a
	})
}

// askLevel asks a daemon for the highest feature level that it supports, and whether its node blocks an
// increase of the cluster's level. The returned level is 0 if the daemon does not answer. It is 1 for a
// masterd that does not implement the call, and so is too old.
func (l *Leader) askLevel(ctx context.Context, to rpc.Target) (knows int, holds bool) {
	v, err := l.cfg.Nodes.VersionAt(ctx, to)
	switch {
	case cluster.CodeOf(err) == cluster.CodeNotFound:
		return 1, false
	case err != nil:
		return 0, false
	}
	return readLevel(v), v.HoldsLevel
}

// recordHolds adds or removes state.HoldTag on each node, according to whether the node answered that
// it holds the feature level back. The tag is left unchanged if the node did not answer, or is too old.
func (l *Leader) recordHolds(ctx context.Context, answers []levelAnswer) {
	for _, a := range answers {
		if a.daemon != rpc.Noded || a.maxLevel < cluster.MinFeatureLevel || a.holds == a.node.HoldsLevel() {
			continue
		}

		change := state.NodeChange{Node: a.node.UUID, DelTags: []string{state.HoldTag}}
		if a.holds {
			change.AddTags, change.DelTags = change.DelTags, nil
		}

		log := l.cfg.Log.With(zap.String("node", string(a.node.Name)), zap.Bool("holds", a.holds))
		if _, _, err := l.Change(ctx, state.KindNodeChange, change, state.Meta{Actor: selfActor}); err == nil {
			log.Info("a node's hold of the feature level has changed")
		} else if ctx.Err() == nil {
			log.Warn("a node's hold of the feature level is not recorded yet", zap.Error(err))
		}
	}
}
