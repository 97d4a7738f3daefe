package release

import (
	"cmp"
	"context"
	"strings"

	"rolekey/tools/internal/ganeti/rolesync"
)

// printRoleAdvice says how roles change after a release. The size of the pool is left to the
// administrator, because a larger one may promote a node that Ganeti has demoted for a reason.
func (r *run) printRoleAdvice(ctx context.Context) {
	r.Print("After the release, Rolekey's roles no longer follow Ganeti: demote, drain or remove a node in both clusters")

	size := 0
	var promotable []string
	members, err := r.rolekey.ListMembers(ctx)
	for _, n := range members {
		if n.MasterCandidate {
			size++
		} else if n.MasterCapable {
			promotable = append(promotable, string(n.Name))
		}
	}

	const minSize = 3 // fewer candidates have only one voter
	r.Print("Rolekey replaces no lost candidate until you run on its master: rolekey cluster modify --candidate-pool-size=%d", max(size, minSize))
	if err != nil {
		r.Print("Which nodes it could then promote is not known: %s", rolesync.Describe(err))
		return
	}
	r.Print("Nodes that it could then promote, unless root has demoted them in Rolekey: %s", cmp.Or(strings.Join(promotable, ", "), "none"))
}
