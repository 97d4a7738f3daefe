package release

import (
	"cmp"
	"fmt"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/rolesync"
)

// checkClusters returns an error if, in the current state of Ganeti and Rolekey, handing the SSH keys
// back could give access to the wrong nodes.
func (r *run) checkClusters() error {
	if err := cmp.Or(r.checkMaster(), r.checkRecord()); err != nil || !r.needsKeys() {
		return err
	}
	if r.returnsToSite() {
		// Keys that the site distributes do not depend on node roles, so skip the role checks.
		return cmp.Or(r.checkReach(), r.checkFlagIsOff())
	}
	return cmp.Or(r.checkReach(), r.checkHeld(), r.checkRecorded(), r.checkGanetiKeys())
}

// checkRecord compares Ganeti's configuration with Rolekey's record of the adoption. It returns an
// error if the configuration belongs to a different Ganeti cluster or has outdated roles.
func (s *snapshot) checkRecord() error {
	switch {
	case s.record.Mode == "":
		return nil
	case s.record.UUID != s.cfg.UUID:
		return cluster.Errorf(cluster.CodeConflict, "Rolekey has adopted the Ganeti cluster %s, and this one is %s", s.record.UUID, s.cfg.UUID).
			WithHint("run the command on the master of that cluster")
	case s.record.Serial > s.cfg.Serial:
		return s.checkOldConfig()
	}
	return nil
}

// checkOldConfig handles the case that Rolekey has seen a newer Ganeti configuration than the local
// one, as after a restore from a backup. It accepts the local configuration if most nodes answer and no
// demoted node would become a candidate again.
func (s *snapshot) checkOldConfig() error {
	old := fmt.Sprintf("Ganeti's configuration on this node is old (serial number %d; Rolekey has seen %d)", s.cfg.Serial, s.record.Serial)
	if 2*len(s.listReached()) <= len(s.cfg.Nodes) {
		return cluster.Errorf(cluster.CodeConflict, "%s, and most nodes do not answer", old).WithHint("run the command on Ganeti's current master")
	}
	for _, n := range s.cfg.Nodes {
		if n.Candidate && s.findRecord(n.Name).Role != cluster.GanetiCandidate {
			return cluster.Errorf(cluster.CodeConflict, "%s, and %s is a candidate only in the old one", old, n.Name).
				WithHint("run the command on Ganeti's current master; if this is that node: gnt-node modify -C no %s", n.Name)
		}
	}
	return nil
}

func (s *snapshot) findRecord(name cluster.Name) wire.GanetiNode {
	return rolesync.View{Record: s.record}.FindRecord(name)
}

// checkMaster returns an error if an online node reports that Ganeti's master is not this node. This
// detects a previous master, whose outdated configuration still lists it as the master and contains old
// roles.
func (r *run) checkMaster() error {
	for _, n := range r.listReached() {
		if master := r.facts[n.Name].Master; !n.Offline && master != r.Self {
			return cluster.Errorf(cluster.CodeConflict, "%s says that Ganeti's master is %s", n.Name, master).
				WithHint("run the command there; if this node is the master, run gnt-cluster redist-conf first")
		}
	}
	return nil
}

// checkReach returns an error if there are other online nodes but this machine cannot log in to any of
// them. That happens, for example, after Rolekey's SSH lease has expired.
func (r *run) checkReach() error {
	others := selectNodes(r.cfg.Nodes, func(n ganeti.Node) bool { return n.Name != r.Self && !n.Offline })
	if len(others) == 0 || len(r.listReached()) > 1 {
		return nil
	}
	return cluster.Errorf(cluster.CodeUnavailable, "no other node answers: %v", r.missing[others[0].Name]).
		WithHint("if Rolekey's keys have expired, give a person's key with --identity FILE, or forward your agent with ssh -A")
}

// checkHeld returns an error if a node is still a candidate in Ganeti although the administrator has
// demoted it in Rolekey. Restoring Ganeti's keys would undo that demotion.
func (s *snapshot) checkHeld() error {
	for _, n := range s.cfg.Nodes {
		if n.Candidate && s.findRecord(n.Name).Held {
			return cluster.Errorf(cluster.CodeConflict,
				"%s has lost its role in Rolekey, but is a candidate in Ganeti: Ganeti's keys would make it root on all nodes", n.Name).
				WithHint("demote it with gnt-node modify -C no --auto-promote %s; if you trust it: rolekey node promote %[1]s", n.Name)
		}
	}
	return nil
}

// checkRecorded returns an error if a Ganeti candidate is missing from Rolekey's stored copy of
// Ganeti's roles. The node may have been removed with "rolekey node remove", and restoring Ganeti's
// keys would give the node its access back.
//
// The check is skipped if Ganeti already manages the SSH keys again, because Ganeti may since have
// added candidates that were never in Rolekey.
func (s *snapshot) checkRecorded() error {
	if len(s.record.Nodes) == 0 || s.cfg.ModifySSHSetup {
		return nil
	}
	for _, n := range s.cfg.Nodes {
		if n.Candidate && s.findRecord(n.Name).Role == "" {
			return cluster.Errorf(cluster.CodeConflict,
				"%s is a candidate in Ganeti, but not in Rolekey's record: Ganeti's keys would make it root on all nodes", n.Name).
				WithHint("if it is new, run rolekey ganeti sync; otherwise demote it with gnt-node modify -C no --auto-promote %s", n.Name)
		}
	}
	return nil
}
