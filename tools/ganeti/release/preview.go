package release

import (
	"cmp"
	"context"
	"strings"

	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/rolesync"
)

// printPlan implements --dry-run: it prints what the command would do.
func (r *run) printPlan(ctx context.Context) error {
	if r.needsKeys() {
		r.printManager()
		if !r.returnsToSite() {
			r.printKeyPlan()
		} else if err := r.previewSite(ctx); err != nil {
			return err
		}
	}

	switch {
	case len(r.open) > 0:
		r.Print("Would leave Rolekey's part on, because not all logins work without it")
	case len(r.missing) > 0:
		r.Print("Would leave Rolekey's part on, because not all nodes answer")
	case r.isFinished():
		r.Print("Nothing is adopted here")
	case r.Leave:
		r.Print("Would make all nodes leave the Rolekey cluster, and remove Rolekey's hooks, timer and pins")
	case r.recordErr != nil:
		r.addOpen("", majorityRemedy, "Rolekey's part could not be turned off: %s", rolesync.Describe(r.recordErr))
	default:
		r.Print("Would set --ssh-reach=none, end the adoption, and remove Rolekey's hooks, timer and pins")
		r.Print("The Rolekey cluster would keep its people and grants")
		r.printRoleAdvice(ctx)
	}

	r.Print("Dry run; nothing was changed")
	return nil
}

func (r *run) printKeyPlan() {
	r.Print("Would give Ganeti's keys back (%s):", r.cfg.SSHKeyType)
	for _, n := range r.listReached() {
		opens, made := "only itself", ""
		if n.Candidate {
			opens = "all nodes"
		}
		if !r.facts[n.Name].HasGanetiKey(r.cfg) {
			made = "new "
		}
		r.Print("  %s: its %skey opens %s", n.Name, made, opens)
	}
	r.Print("Would prove all logins with these keys alone, and set Ganeti's modify_ssh_setup to true")
}

// printLosses prints the people who lose access, and the grants whose files are deleted, when all nodes
// leave the Rolekey cluster.
func (r *run) printLosses(ctx context.Context) {
	if people, grants, err := r.rolekey.ListAccess(ctx); err != nil {
		r.Print("All of Rolekey's people lose their access, and all services their grants. They cannot be listed: %s", rolesync.Describe(err))
	} else {
		r.Print("People who lose their access: %s", cmp.Or(strings.Join(people, ", "), "none"))
		r.Print("Grants whose files are deleted: %s", cmp.Or(strings.Join(grants, ", "), "none"))
	}
	if names := r.listNodesWithoutEmergencyKey(); len(names) > 0 {
		r.Print("Warning: no SSH key but Ganeti's will log in as root on %s. Put one of your own into authorized_keys first.", strings.Join(names, ", "))
	}
}

// listNodesWithoutEmergencyKey returns the nodes on which the administrator has no emergency key, meaning an
// unrestricted key for root that belongs to neither Ganeti nor Rolekey.
func (s *snapshot) listNodesWithoutEmergencyKey() (names []string) {
	known := ganeti.CollectKeys(s.cfg, s.facts)
	for _, n := range s.listReached() {
		if len(known.ListEmergencyKeys(s.facts[n.Name])) == 0 {
			names = append(names, string(n.Name))
		}
	}
	return names
}
