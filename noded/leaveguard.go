package noded

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/identity"
	"rolekey/noded/news"
)

// leaveAsk bounds the question to the other candidates whether this one is still
// needed.
const leaveAsk = 3 * time.Second

// mayLeave refuses where the cluster counts on this node: a master candidate
// holds the cluster's state, and may hold the last copy of it. A node that was
// removed or demoted a moment ago hears it here.
func (d *Daemon) mayLeave(ctx context.Context, id *identity.Identity) error {
	if err := d.needsUpgrade(ctx); err != nil { // this release cannot tell what would be lost
		return err
	}
	m := d.runningMember()
	if m == nil {
		if !atomicfile.Exists(d.cfg.Paths.CandidateCert()) {
			return nil
		}
		return notLeaving("this node has the keys of a master candidate of cluster %s, and does not run: the last copy of that cluster's state may lie here", id.Cluster).
			WithHint("noded status says why it does not run; to destroy all of it: noded leave --yes-do-it")
	}
	if !m.candidate(m.keeper.View()) {
		return nil
	}
	answered, dropped := m.askCandidates(ctx)
	if dropped || !m.candidate(m.keeper.View()) {
		return nil
	}
	return m.explainNeed(answered)
}

func notLeaving(format string, args ...any) *cluster.Error {
	return cluster.Errorf(cluster.CodeConflict, format, args...)
}

// askCandidates pulls from all other candidates at once. It tells how many
// answered, and whether one of them says that this node was removed.
func (m *member) askCandidates(ctx context.Context) (answered int, dropped bool) {
	ctx, cancel := slack.WithTimeout(ctx, leaveAsk)
	defer cancel()
	for _, err := range task.Map(m.feed.Sources(), task.Unlimited, func(c cluster.NodeID) error { return m.feed.Ask(ctx, c) }) {
		if err == nil {
			answered++
		}
		dropped = dropped || errors.Is(err, news.ErrRemoved)
	}
	return answered, dropped
}

// explainNeed says what would be lost, and what to do instead.
func (m *member) explainNeed(answered int) error {
	held, others := m.keeper.View().Map, []string{}
	for _, c := range held.Candidates {
		if c.UUID != m.id.Node {
			others = append(others, string(c.Name))
		}
	}
	is := fmt.Sprintf("%s is a master candidate by map %s", m.name(), held.At())
	switch {
	case len(others) == 0:
		return notLeaving("%s, and the only one: the cluster's state, its authority and its jobs would be lost for good", is).
			WithHint("to keep a copy: gnt-cluster backup FILE --recipient KEY; to end the cluster: noded leave --yes-do-it")
	case answered == 0:
		return notLeaving("%s, and no other one answers (%s): this may be the last copy of the cluster's state", is, strings.Join(others, ", ")).
			WithHint("%s; to destroy this copy: noded leave --yes-do-it", m.howToGoOn())
	default:
		return notLeaving("%s: the cluster would lose a copy of its state, and its vote if it has one", is).
			WithHint("if this machine is a copy of %s, and the original runs: noded leave --yes-do-it, which changes no other machine. If it is the original, first run gnt-node remove on the master", m.name())
	}
}

// howToGoOn is for a candidate whose cluster has no majority.
func (m *member) howToGoOn() string {
	if v := m.keeper.View(); v.Map != nil && v.Map.Recovery.Threshold == 0 {
		return "bring the other candidates back: without a recovery key, this cluster cannot continue without them"
	}
	return "if the other candidates are lost for good, gnt-cluster recover continues the cluster with this node"
}

// insteadOfAnew says what to do on a machine that is to become a node, and is one
// already. It never leads to the loss of one that is well. The machine may be a copy of
// the node, so no command for the master has the node's name.
func (d *Daemon) insteadOfAnew(id *identity.Identity) string {
	m := d.runningMember()
	switch {
	case m == nil:
		return "noded status says where this machine stands"
	case m.feed.Removed():
		return "that cluster no longer lists this node: noded leave --yes clears this machine"
	case m.candidate(m.keeper.View()) && (m.keeper.Fresh() || len(m.feed.Sources()) == 0):
		return "gnt-node list shows it"
	case m.candidate(m.keeper.View()):
		return "gnt-node list shows it; " + m.howToGoOn()
	default:
		return fmt.Sprintf("noded status shows it. If this machine is a copy of %s, noded leave --yes clears it, and changes no other machine. "+
			"If it is the original, and is to leave its cluster, first run gnt-node remove on the master", id.Name)
	}
}
