package health

import (
	"fmt"
	"slices"

	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
)

// Silence classifies why a call to a node's noded failed.
type Silence int

// The ways in which a call to a node can fail.
const (
	Unexplained Silence = iota
	NothingListens
	PacketsLost // a firewall drops the packets, or no machine has the address
	OtherMachine
	Slow // the call timed out, but the node answers health checks, which need no disk
)

// SlowText describes a node that is Slow.
const SlowText = "it is slow: noded runs, but does not finish its work in time"

// ListRemedies returns the remedies for this kind of failure on node n, assuming that the machine still
// exists. The status and verify commands and the list of remaining access all show these remedies.
func (s Silence) ListRemedies(n *state.Node) []finding.Remedy {
	restart := finding.RunOnNode(n.Name, "systemctl restart rolekey-noded").WithCondition("if the machine runs")
	moved := finding.RunOnNode(n.Name, "noded status").WithCondition("if its address has changed, to get the command that sets the new one")
	readd := finding.RunInCluster("gnt-node add --readd " + string(n.Name)).
		WithCondition("if it was installed again or restored (this revokes its present keys)")

	switch s {
	case NothingListens:
		return []finding.Remedy{restart, readd}
	case PacketsLost:
		reconnect := fmt.Sprintf("start or reconnect the machine; if it runs, let %s through firewalls and NAT", finding.DescribePorts(n.Ports))
		return []finding.Remedy{finding.GiveAdvice(reconnect), moved, restart.WithCondition("if noded hangs")}
	case Slow:
		return []finding.Remedy{
			finding.RunOnNode(n.Name, "vmstat 1 5").
				WithCondition("it catches up by itself; to see whether it waits for its disk or its processors"),
		}
	case OtherMachine:
		return []finding.Remedy{readd, moved, finding.GiveAdvice("find out which machine answers at its address").WithCondition("if neither")}
	}
	return []finding.Remedy{restart}
}

// ListAllRemedies is like ListRemedies, but adds the advice from AdviseSurvivor and the argument
// ifGone. ifGone is the remedy for a machine that is gone for good. Nothing is added for a node that is
// merely slow.
func (s Silence) ListAllRemedies(st *state.State, n *state.Node, ifGone finding.Remedy) []finding.Remedy {
	switch s {
	case Slow:
		return s.ListRemedies(n)
	case NothingListens, PacketsLost:
		return append(slices.Insert(s.ListRemedies(n), 1, AdviseSurvivor(st)...), ifGone)
	}
	return append(slices.Concat(AdviseSurvivor(st), s.ListRemedies(n)), ifGone)
}

// AdviseSurvivor returns the remedy for an out-of-date node after the cluster was restored from a
// backup. Such a node may still have its maps from before the restore. Re-adding the node would erase
// those maps, so this remedy must be shown before any advice to re-add the node.
//
// The remedy applies only while a restore awaits confirmation. At other times the result is nil.
func AdviseSurvivor(s *state.State) []finding.Remedy {
	if s.Recovered == nil || s.Recovered.Unconfirmed.Epoch == 0 {
		return nil
	}
	return []finding.Remedy{finding.GiveAdvice(`follow "If you find a survivor later" in the runbooks; ` +
		"do not add the node again or let it leave, because its maps may be the only record of removals").
		WithCondition("if it has kept its state from before the restore")}
}

// AdviseMasterdPort returns the remedy for a candidate whose noded answers, and whose masterd does not.
func AdviseMasterdPort(n *state.Node) finding.Remedy {
	return finding.GiveAdvice(fmt.Sprintf("open TCP port %d in its firewall for the other nodes", n.Ports.Masterd)).WithCondition("if masterd is running")
}
