package recovery

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"rolekey/masterd/backup"
	"rolekey/rpc"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// printRestore prints what the restore will do. It prints the plan with printf, and warnings to
// standard error.
func printRestore(a *core.App, printf func(format string, args ...any), h backup.Header, plan rpc.RecoverReply) {
	r := plan.Restore
	warnOfUnconfirmedMap(a, h, plan)
	printf("Backup of cluster %s, made %s ago: %s on %s, map %s",
		h.Name, a.Now().Sub(h.Created).Round(time.Minute), console.FormatTime(h.Created), h.Node, h.Version)
	printAnswers(printf, plan)
	printf("Confirmed by: %s", cmp.Or(strings.Join(core.ToStrings(r.Confirmed), ", "), "no node"))

	printf("People and nodes after the restore, compared with the backup:")
	for _, p := range r.People {
		printf("  %-7s %s", string(p.Change), describePerson(p))
	}
	for _, n := range r.Nodes {
		printf("  %-7s %s", string(n.Change), describeNode(n))
	}

	if plan.Behind {
		printf("No map has tags, secrets, passwords, or people's certificates and recipient keys. Those set since the backup are lost.")
	}
	if len(r.Newer) > 0 {
		a.ListNames(fmt.Sprintf("WARNING: Removals after map %s are undone. These nodes hold a newer or another map:", plan.From), r.Newer)
	}
	if isUncertain := len(r.Newer) > 0 || len(r.Confirmed) == 0; isUncertain && len(plan.Settings) > 0 {
		a.PrintWarning("Review these settings, too: %s", strings.Join(plan.Settings, " "))
	}
	for _, line := range r.Warnings {
		a.PrintWarning("WARNING: %s", line)
	}

	printConsequences(a, printf, plan)
	if plan.Recovery.Threshold == 0 && len(r.Nodes) > 1 {
		a.PrintWarning("The cluster has no recovery key, so no node follows automatically. Add each one again, " +
			"or run noded trust HASH on it with the hash that gnt-cluster map shows.")
	}
	warnOfNotFollowing(a, "cannot follow", r)
}

// warnOfUnconfirmedMap prints a warning if no node has confirmed the map from which a restore starts.
// That map may be outdated. People and nodes that were removed after the backup would then be back in
// the cluster.
func warnOfUnconfirmedMap(a *core.App, h backup.Header, plan rpc.RecoverReply) {
	if len(plan.Restore.Confirmed) > 0 {
		return
	}

	exception := ""
	if plan.From.Newer(h.Version) {
		exception = ", except those in the given maps, which may be outdated or forged"
	}
	a.PrintWarning("WARNING: No node has confirmed map %s. Removals of people and nodes since the backup of %s are undone%s.",
		plan.From, console.FormatTime(h.Created), exception)

	if isHeld := slices.ContainsFunc(plan.Nodes, func(n rpc.RecoverNode) bool { return n.Version == plan.From }); !isHeld {
		a.PrintWarning("If any node has survived, even one that joined later, start it and give a copy of its /var/lib/rolekey/map with --maps.")
	}

	if plan.Restore.Reminds {
		a.PrintWarning("After this restore, status and verify warn until you have reviewed the people and dismissed the warning.")
	} else {
		a.PrintWarning("After this restore, review the people at once: below feature level 9, status and verify cannot remind you of it.")
	}
}

func warnOfNotFollowing(a *core.App, verb string, r *rpc.RestoreReport) {
	for _, name := range slices.Sorted(maps.Keys(r.NotFollowing)) {
		a.PrintWarning("WARNING: %s answered, but %s: %s", name, verb, r.NotFollowing[name])
	}
}

func describePerson(p rpc.RestorePerson) string {
	who := "person " + p.Name
	if p.Name == "" {
		who = "in a safe"
	}
	isAPIUser := slices.Equal(slices.Concat(p.Access, p.Lost), []string{"password"})
	if isAPIUser {
		who = "API user " + p.Name
	}

	if p.Change == rpc.RestoreRemoved && isAPIUser {
		return who + ": loses its password, which was changed or removed since"
	}
	if p.Change == rpc.RestoreRemoved {
		return who + ": loses " + strings.Join(p.Lost, ", ")
	}
	parts := []string{strings.Join(p.Access, ", ")}
	if len(p.NewKeys) > 0 {
		parts = append(parts, "new key "+strings.Join(p.NewKeys, ", "))
	}
	if lost := slices.Concat(p.Lost, p.RemovedKeys); len(lost) > 0 {
		parts = append(parts, "loses "+strings.Join(lost, ", "))
	}
	if p.OtherLimits {
		parts = append(parts, "another scope or end")
	}
	return who + ": " + strings.Join(parts, "; ")
}

func describeNode(n rpc.RestoreNode) string {
	text := "node " + string(n.Name)
	if n.Change != rpc.RestoreRemoved {
		text += ": " + n.Role
	}
	if n.Change == rpc.RestoreChanged {
		text += "; its former machine is refused"
	}
	return text
}
