package state

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
)

// GanetiConflict is a setting, or a person's access, that is incompatible with the adopted Ganeti
// cluster.
type GanetiConflict struct {
	Subject, Reason string
	Remedy          string // the command that resolves the conflict
}

// ListGanetiConflicts returns the settings and people that are incompatible with the adopted Ganeti
// cluster. Ordinary commands are refused if they add a conflict, but a change of the adoption's mode or
// a recovery can add one.
func (s *State) ListGanetiConflicts() []GanetiConflict {
	if s.Ganeti == nil {
		return nil
	}
	return append(s.listConflictsButReach(), s.listReachConflicts()...)
}

func (s *State) listConflictsButReach() []GanetiConflict {
	return slices.Concat(s.listRoleConflicts(), s.listFullModeConflicts(), s.listScopeConflicts())
}

func (s *State) listRoleConflicts() (list []GanetiConflict) {
	if size := s.Params.CandidatePoolSize; size != 1 {
		list = append(list, GanetiConflict{
			fmt.Sprintf("--candidate-pool-size=%d", size),
			"Ganeti chooses the candidates, and the pool would add others", "rolekey cluster modify --candidate-pool-size=1",
		})
	}

	if s.Params.MovesMaster() == cluster.FailoverByMaster {
		list = append(list, GanetiConflict{
			"--failover-by=master", "sync must move the master role when Ganeti demotes its node", "rolekey cluster modify --failover-by=voters",
		})
	}

	if len(s.Recovery.Keys) == 0 {
		list = append(list, GanetiConflict{
			"a cluster without a recovery key", "the loss of its majority would end SSH access for good",
			"rolekey cluster recovery-key new --recovery-recipient KEY",
		})
	}
	return list
}

func (s *State) listFullModeConflicts() (list []GanetiConflict) {
	if s.Ganeti.Mode != cluster.GanetiFull {
		return nil
	}
	if !s.Params.SSHSetup {
		list = append(list, GanetiConflict{"--ssh-setup=no", "Ganeti's ssh logs in with this cluster's keys", "rolekey cluster modify --ssh-setup=yes"})
	}
	if s.Params.MasterAddress != nil {
		list = append(list, GanetiConflict{"a cluster address", "Ganeti keeps the address, on its own master", "rolekey cluster modify --no-master-ip"})
	}
	return list
}

func (s *State) listReachConflicts() []GanetiConflict {
	want, reason := cluster.ReachCandidates, "Ganeti's ssh logs in from each candidate to each node"
	if s.Ganeti.Mode == cluster.GanetiPeopleOnly {
		want, reason = cluster.ReachNone, "with --people-only, Ganeti's ssh must keep using Ganeti's keys"
	}
	if s.Params.SSHReach == want {
		return nil
	}
	return []GanetiConflict{{"--ssh-reach=" + string(s.Params.SSHReach), reason, "rolekey cluster modify --ssh-reach=" + string(want)}}
}

func (s *State) listScopeConflicts() (list []GanetiConflict) {
	for _, a := range s.Admins {
		if a.Scope != nil {
			list = append(list, GanetiConflict{
				"scoped root for " + a.Name, "every node has Ganeti's shared secrets, so root on one can become root on all",
				"if the person is to lose all access: rolekey cluster admin remove " + a.Name,
			})
		}
	}
	return list
}

// refuseAdoption returns an error that describes all conflicts in list, or nil if list is empty.
func refuseAdoption(list []GanetiConflict) error {
	if len(list) == 0 {
		return nil
	}
	var texts, remedies []string
	for _, c := range list {
		texts = append(texts, fmt.Sprintf("%s (%s)", c.Subject, c.Reason))
		remedies = append(remedies, c.Remedy)
	}
	return conflict("this cluster cannot run beside Ganeti with %s", strings.Join(texts, ", or with ")).WithHint("first: %s", strings.Join(remedies, "; "))
}

// checkGanetiConflicts returns an error if the command adds a conflict with the Ganeti cluster on the
// same machines. Conflicts that existed before the command are tolerated. Nothing is checked if the
// command turns the integration with Ganeti on or off, or changes its mode.
func (d *draft) checkGanetiConflicts(before *State) error {
	if before.Ganeti == nil || before.GanetiMode() != d.GanetiMode() {
		return nil
	}
	known := before.ListGanetiConflicts()
	for _, c := range d.ListGanetiConflicts() {
		if !slices.Contains(known, c) {
			return conflict("%s is refused beside Ganeti: %s", c.Subject, c.Reason).
				WithHint("leave it as it is, or end the adoption first: rolekey ganeti release")
		}
	}
	return nil
}

// checkGanetiRename refuses to rename a node that is also in the Ganeti cluster, because the sync would
// then conclude that Ganeti has removed the node.
func (n *Node) checkGanetiRename(name *cluster.Name) error {
	if name == nil || *name == n.Name || !n.IsInGanetiCluster() {
		return nil
	}
	return conflict("node %s must keep the name that it has in Ganeti", n.Name).
		WithHint("remove it from Ganeti first (Ganeti's /usr/sbin/gnt-node remove), rename it here, and add it to Ganeti under the new name")
}
