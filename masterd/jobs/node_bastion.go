package jobs

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// A bastion is a node from which people are allowed to log in (--from node:NAME). Removing the bastion
// ends that permission. If the bastion gives up an address, logins from that address stop working. A
// change of the bastion's name or role does not affect anybody's access.

// planRemoval plans the removal of a node. Unless op.Force is set, it refuses to remove the last node
// from which an administrator can log in to the master.
func planRemoval(s *state.State, op ops.NodeRemoveRequest, now time.Time) (roles.Plan, error) {
	p, err := roles.PlanRemove(s, op.Node)
	if err != nil {
		return p, err
	}
	lost := roles.CompareAccess(s, roles.PreviewNode(s, p.Node, nil), now)
	if lost.LastLogin && !op.Force {
		return roles.Plan{}, refuseLastBastion(p)
	}
	warnings, results := ops.DescribeLastKeys(lost)
	p.Messages = append(p.Messages, warnings...)
	p.Results = append(p.Results, results...)
	return p, nil
}

func refuseLastBastion(p roles.Plan) error {
	offline := "--offline=yes"
	if p.Demotes() {
		offline += " --auto-promote"
	}
	e := ops.Prereq(roles.WrongState, "Node %s is the last place from which an administrator can log in to the master", p.Name)
	e.Hint = fmt.Sprintf("To revoke the node's keys at once: gnt-node modify %s %s. "+
		"Before you remove it, allow another place: gnt-cluster admin modify NAME --from PLACE. "+
		"Or repeat the command with --yes-do-it, over the remote API with force=1", offline, p.Name)
	return e
}

// warnOfLostAddresses warns about the effect of replacing node n's addresses with addrs. It reports
// each person who would lose the permission to log in from one of the old addresses.
func warnOfLostAddresses(r *engine.Run, n *state.Node, addrs []netip.Addr) {
	s := r.State()
	moved := *n
	moved.Addresses = addrs
	lost := roles.CompareAccess(s, roles.PreviewNode(s, n.UUID, &moved), r.Now())
	for _, a := range s.Admins {
		if lost.SumTaken(a.Name) != 0 {
			r.ReportWarning("origin-moves", finding.About(finding.KindPerson, a.Name),
				fmt.Sprintf("afterwards can log in from node %s only if the connection comes from %s", n.Name, joinAddrs(addrs)))
		}
	}
}

// listBastionUsers returns the people whose allowed login origins (--from) include a given node. ref is
// the name or UUID of a current or removed node.
func listBastionUsers(s *state.State, ref string) (people []*state.Admin) {
	var id cluster.NodeID
	if n := s.Find(ref); n != nil {
		id = n.UUID
	} else if removed, ok := findRemoved(s, ref); ok {
		id = removed.UUID
	}
	for i := range s.Admins {
		if slices.Contains(s.Admins[i].FromNodes, id) {
			people = append(people, &s.Admins[i])
		}
	}
	return people
}
