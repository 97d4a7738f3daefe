package release

import (
	"cmp"
	"fmt"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/ganeti"
	"rolekey/tools/internal/ganeti/rolesync"
)

// checkClusters refuses a release that would give keys to the wrong nodes.
func (r *run) checkClusters() error {
	if err := cmp.Or(r.checkMaster(), r.checkRecord()); err != nil || !r.needsKeys() {
		return err
	}
	if r.returnsToSite() { // its keys follow no roles
		return cmp.Or(r.checkReach(), r.checkFlagIsOff())
	}
	return cmp.Or(r.checkReach(), r.checkHeld(), r.checkRecorded(), r.checkGanetiKeys())
}

// checkRecord refuses a configuration of another cluster, or one with outdated roles.
func (s *survey) checkRecord() error {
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

// checkOldConfig accepts a configuration that was restored from a backup, if it undoes no demotion.
func (s *survey) checkOldConfig() error {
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

func (s *survey) findRecord(name cluster.Name) wire.GanetiNode {
	return rolesync.View{Record: s.record}.FindRecord(name)
}

// checkMaster refuses on a former master, which still names itself and has the roles of its time.
func (r *run) checkMaster() error {
	for _, n := range r.listReached() {
		if master := r.facts[n.Name].Master; !n.Offline && master != r.Self {
			return cluster.Errorf(cluster.CodeConflict, "%s says that Ganeti's master is %s", n.Name, master).
				WithHint("run the command there; if this node is the master, run gnt-cluster redist-conf first")
		}
	}
	return nil
}

// checkReach refuses if this machine logs in nowhere, as after the end of the SSH lease.
func (r *run) checkReach() error {
	others := selectNodes(r.cfg.Nodes, func(n ganeti.Node) bool { return n.Name != r.Self && !n.Offline })
	if len(others) == 0 || len(r.listReached()) > 1 {
		return nil
	}
	return cluster.Errorf(cluster.CodeUnavailable, "no other node answers: %v", r.missing[others[0].Name]).
		WithHint("if Rolekey's keys have expired, give a person's key with --identity FILE, or forward your agent with ssh -A")
}

// checkHeld refuses to undo a demotion that root made in Rolekey.
func (s *survey) checkHeld() error {
	for _, n := range s.cfg.Nodes {
		if n.Candidate && s.findRecord(n.Name).Held {
			return cluster.Errorf(cluster.CodeConflict,
				"%s has lost its role in Rolekey, but is a candidate in Ganeti: Ganeti's keys would make it root on all nodes", n.Name).
				WithHint("demote it with gnt-node modify -C no --auto-promote %s; if you trust it: rolekey node promote %[1]s", n.Name)
		}
	}
	return nil
}

// checkRecorded refuses to undo "rolekey node remove", which takes a node out of the record. Once Ganeti
// manages its keys, it may have added candidates that Rolekey never had.
func (s *survey) checkRecorded() error {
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
