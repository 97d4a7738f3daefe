package masterd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/masterd/consensus"
	"rolekey/masterd/internal/redact"
	"rolekey/rpc"
)

// briefVacancy is how long the advice for a cluster without a master is to try again.
const briefVacancy = 30 * time.Second

// hasMaster reports whether raft's leader has begun its work as master, as far as this node can tell.
func (m *candidate) hasMaster() bool {
	leader, _, err := consensus.ParseServerID(m.node.Leader())
	if err != nil || leader == m.self.UUID {
		return m.office.holder() != nil
	}
	return leader == m.node.State().Master || leader == m.keeper.View().Map.Master
}

// watchVacancy notes when there last was a master.
func (m *candidate) watchVacancy(ctx context.Context) error {
	for {
		if m.hasMaster() {
			m.masterSeen.Store(new(time.Now()))
		}
		if err := task.Pause(ctx, wake.Align(time.Second)); err != nil {
			return err
		}
	}
}

// explainVacancy completes a refusal that a missing master may have caused. It keeps the code.
func (m *candidate) explainVacancy(e *cluster.Error) error {
	vacant := time.Since(*cmp.Or(m.masterSeen.Load(), &m.memory.began))
	isLasting := vacant > briefVacancy && !m.hasMaster()
	if isLasting {
		e.Message += fmt.Sprintf("; this node has seen no master for %s", vacant.Round(time.Second))
		e.Hint = "start or repair the voters, on which journalctl --unit=rolekey-masterd says more; " +
			"if a majority is lost for good, see gnt-cluster recover --help"
	}
	if names := m.locked(); len(names) > 0 && e.Code == cluster.CodeNoQuorum {
		e.Message += "; locked: " + strings.Join(names, ", ")
		e.Hint = "on your workstation: gnt-cluster unlock " + strings.Join(names, " ") + " --identity FILE"
	}
	if isLasting {
		return &redact.DetailedError{Public: e, Describe: m.describeVoters}
	}
	return e
}

// describeVoters asks the voters of the map, and says what this node sees of each.
func (m *candidate) describeVoters(ctx context.Context) string {
	voters := slices.DeleteFunc(slices.Clone(m.keeper.View().Map.Candidates), func(c candmap.Candidate) bool { return !c.Voter })
	lines := task.Map(voters, task.Unlimited, func(c candmap.Candidate) string {
		return string(c.Name) + ": " + safetext.Shorten(safetext.Line(m.describeVoter(ctx, c.UUID)), maxVoterText)
	})
	slices.Sort(lines)
	return ". The voters: " + strings.Join(lines, "; ")
}

// maxVoterText limits what is quoted of a voter, in bytes.
const maxVoterText = 300

func (m *candidate) describeVoter(ctx context.Context, id cluster.NodeID) string {
	seen := rpc.SeenReply{Now: m.node.Term(), Last: m.node.LastIndex(), Leads: new(m.node.Leads()), Disk: m.node.Disk()}
	var err error
	if id != m.self.UUID {
		seen, err = m.peers.Ask(ctx, id)
	}
	switch {
	case m.d.noded.Evicts(id):
		return "is evicted on this node"
	case cluster.CodeOf(err) == cluster.CodeUnavailable || errors.Is(err, context.DeadlineExceeded):
		return "does not answer"
	case err != nil:
		return fmt.Sprintf("cannot be asked (%v)", err)
	case seen.Disk != "":
		return fmt.Sprintf("cannot store raft's log (%s)", seen.Disk)
	case seen.Leads != nil && *seen.Leads:
		return fmt.Sprintf("is elected in term %d, but does not work as master for this node", seen.Now)
	}
	return fmt.Sprintf("runs, in term %d with %d log entries", seen.Now, seen.Last)
}
