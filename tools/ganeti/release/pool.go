package release

import (
	"cmp"
	"context"
	"strings"

	"rolekey/tools/ganeti/rolesync"
)

// printRoleAdvice tells the administrator how to manage node roles once Rolekey stops copying them from
// Ganeti. It suggests a size for the candidate pool but does not set it, because a larger pool could
// promote a node that was deliberately demoted in Ganeti.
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

	const minSize = 3 // with fewer candidates, the cluster has only one voter
	r.Print("Rolekey replaces no lost candidate until you run on its master: rolekey cluster modify --candidate-pool-size=%d", max(size, minSize))
	if err != nil {
		r.Print("Which nodes it could then promote is not known: %s", rolesync.Describe(err))
		return
	}
	r.Print("Nodes that it could then promote, unless root has demoted them in Rolekey: %s", cmp.Or(strings.Join(promotable, ", "), "none"))
}
