package release

import (
	"context"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/rolesync"
)

const majorityRemedy = "start the daemons on a majority of Rolekey's voters; if they are lost, add --leave"

// turnOff disables Rolekey's SSH access between nodes, and uninstalls its integration with Ganeti. The
// hooks and the timer that copy Ganeti's roles are removed last, because a demotion in Ganeti must
// still revoke the node's Rolekey key for as long as such keys work.
func (r *run) turnOff(ctx context.Context) error {
	switch {
	case r.isFinished():
		r.Print("Nothing is adopted here")
		return nil
	case r.rolekey == nil:
		if !r.checkNoMembers() {
			return nil
		}
	case r.Leave:
		r.reportNonGanetiMembers(ctx)
	case !r.endAdoption(ctx):
		return ctx.Err()
	}

	return r.cleanNodes(ctx)
}

// isFinished reports whether "rolekey ganeti release" has nothing left to do.
func (r *run) isFinished() bool {
	mustLeave := r.Leave && r.hasMachine(func(f ganeti.Facts) bool { return f.Member != "" })
	return !r.isAdopted() && r.recordErr == nil && !mustLeave
}

// endAdoption turns off Rolekey's SSH access between nodes and deletes the cluster's adoption record.
// It reports whether it succeeded; the reasons for a failure are added to r.open.
func (r *run) endAdoption(ctx context.Context) bool {
	if r.recordErr != nil {
		// Try again, since Rolekey's master may be reachable with the restored Ganeti keys.
		r.record, r.recordErr = r.rolekey.ReadRecord(ctx)
	}

	err := r.recordErr
	if err == nil && r.needsKeys() && !r.keysReturned {
		r.addOpen("", "", "Ganeti's keys are not given back: the record of the adoption could not be read in time")
		return false
	}
	if err == nil && !r.checkDemotionsCopied(ctx) {
		return false
	}

	if err == nil {
		err = r.stopSSH(ctx)
	}
	if err != nil {
		r.addOpen("", majorityRemedy, "Rolekey's part is not turned off; its hooks and timer stay: %s", rolesync.Describe(err))
	}
	return err == nil && !r.hasOpenNode()
}

// checkDemotionsCopied reports whether all demotions in Ganeti have been copied to Rolekey's adoption
// record, and adds the missing ones to r.open. Once the adoption has ended, nothing would demote these
// nodes in Rolekey.
func (r *run) checkDemotionsCopied(ctx context.Context) bool {
	if len(r.listUncopied()) > 0 {
		// Reload the record, since a Ganeti hook may have copied the demotions in the meantime.
		if record, err := r.rolekey.ReadRecord(ctx); err == nil {
			r.record = record
		}
	}

	uncopied := r.listUncopied()
	for _, name := range uncopied {
		remedy := "rolekey ganeti sync"
		if rolesync.IsOlder(r.cfg, r.record) {
			// A plain sync ignores an older Ganeti configuration. A manual demotion takes the
			// access away without accepting the rest of that configuration.
			remedy = "on Rolekey's master: rolekey node demote " + string(name)
		}
		r.addOpen(name, remedy, "Rolekey has not copied its demotion in Ganeti, so the adoption is not ended")
	}
	return len(uncopied) == 0
}

// listUncopied returns the nodes whose demotion in Ganeti has not reached s.record, Rolekey's copy of
// Ganeti's roles.
//
// "rolekey ganeti sync" does not update that copy from a configuration with a lower serial number. If
// Ganeti has such a configuration, listUncopied leaves out the nodes that the administrator has demoted
// directly in Rolekey.
func (s *snapshot) listUncopied() (names []cluster.Name) {
	isOlder := rolesync.IsOlder(s.cfg, s.record)
	if !isOlder && rolesync.CheckConfig(s.cfg, s.record) != "" {
		return nil
	}

	for _, n := range s.record.Nodes {
		if isOlder && n.Held {
			continue
		}
		if n.Role == cluster.GanetiCandidate && rolesync.FindRole(s.cfg, n) != cluster.GanetiCandidate {
			names = append(names, n.Name)
		}
	}
	return names
}

func (r *run) stopSSH(ctx context.Context) error {
	// Check the adoption record again, because it may have been unreadable during the initial checks.
	if err := r.checkRecord(); err != nil || !r.isAdopted() {
		return err
	}

	pending, err := r.rolekey.StopSSH(ctx, r.record)
	if err != nil {
		return err
	}

	for _, name := range pending {
		if f, known := r.facts[name]; known && f.Member == "" {
			r.addOpen(name, "if that identity is gone for good, on Rolekey's master: rolekey node remove "+string(name),
				"is a node of Rolekey's cluster, but the machine has lost that identity, as after a purge")
			continue
		}
		r.addOpen(name, "start rolekey-noded there; if the node is gone for good: rolekey node remove "+string(name),
			"has not confirmed --ssh-reach=none, so Rolekey's keys may still work there")
	}

	if r.hasOpenNode() {
		return nil
	}

	if err := r.rolekey.EndAdoption(ctx); err != nil {
		return err
	}

	r.Print("Set --ssh-reach=none and ended the adoption; the Rolekey cluster keeps its people and grants")
	r.printRoleAdvice(ctx)
	return nil
}

// hasOpenNode reports whether any unfinished step in r.open concerns a node of the Ganeti cluster.
func (r *run) hasOpenNode() bool {
	return slices.ContainsFunc(r.open, func(o Open) bool { return r.isGanetiNode(o.Node) })
}

// checkNoMembers is called when this machine is outside any Rolekey cluster. It reports whether the
// same is true of all of Ganeti's nodes. Each node that does belong to a Rolekey cluster is added to
// r.open, because this machine cannot reach that cluster to detach it from Ganeti.
func (r *run) checkNoMembers() bool {
	for _, n := range r.cfg.Nodes {
		if r.facts[n.Name].Member != "" {
			r.addOpen(n.Name, "join this machine to that cluster; or, if that cluster is not in use, run there: noded leave --yes-do-it",
				"is a member of a Rolekey cluster, and Ganeti's master is not")
		}
	}
	return !r.hasOpenNode()
}

// cleanNodes removes Rolekey's hooks, timer and pinned host keys from all of Ganeti's nodes. It cleans
// this machine last, so that after a failure a second run can still reach the other nodes and identify
// their Rolekey cluster.
func (r *run) cleanNodes(ctx context.Context) error {
	defer r.printKeepers()

	clean := func(n ganeti.Node, m ganeti.Machine) error { return r.cleanMachine(ctx, m, r.facts[n.Name]) }
	others := selectNodes(r.cfg.Nodes, func(n ganeti.Node) bool { return n.Name != r.Self })
	if err := r.changeNodes(ctx, others, clean); err != nil || len(r.missing) > 0 {
		return err
	}

	if err := r.cleanMachine(ctx, r.Local, r.facts[r.Self]); err != nil {
		return fmt.Errorf("%s: %w", r.Self, err)
	}

	r.Print("Removed Rolekey's hooks, timer and pins on %d nodes", len(r.cfg.Nodes))
	if r.Leave {
		r.Print("All nodes of Ganeti have left the Rolekey cluster")
	}
	return nil
}

func (r *run) cleanMachine(ctx context.Context, m ganeti.Machine, f ganeti.Facts) error {
	if r.Leave && f.Member != "" && f.Member == r.facts[r.Self].Member {
		if err := r.leaveCluster(ctx, m, f); err != nil {
			return err
		}
	}
	if err := m.Uninstall(ctx); err != nil {
		return err
	}
	if err := m.OfferOwnKey(ctx, false); err != nil || (!r.keysReturned && !f.Record.IsStored()) {
		return err
	}
	return m.ClearRecord(ctx)
}

// reportNonGanetiMembers adds to r.open each Rolekey node that is not a Ganeti node. The command reaches
// machines through Ganeti's ssh, so it cannot make these nodes leave the cluster.
func (r *run) reportNonGanetiMembers(ctx context.Context) {
	for _, name := range r.listNonGanetiMembers(ctx) {
		r.addOpen(name, "if it does not need its keys and grants, run there: noded leave --yes-do-it",
			"is a member of Rolekey's cluster but no node of Ganeti, so it has not left")
	}
}

func (r *run) listNonGanetiMembers(ctx context.Context) (names []cluster.Name) {
	members, err := r.rolekey.ListMembers(ctx)
	if err != nil {
		r.Print("Rolekey's members cannot be listed. If one is no node of Ganeti, run there: noded leave --yes-do-it")
	}
	for _, n := range members {
		if !r.isGanetiNode(n.Name) {
			names = append(names, n.Name)
		}
	}
	return names
}
