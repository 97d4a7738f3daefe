package recovery

import (
	"maps"
	"slices"
	"strings"

	"rolekey/rpc"
	"rolekey/tools/internal/cli/core"
)

// printRecovery prints what the recovery will do: the plan with printf, and then the warnings.
func printRecovery(a *core.App, printf func(format string, args ...any), r rpc.RecoverReply) {
	reached := printAnswers(printf, r)
	printf("%d of %d other nodes were reached. The others follow when they hear of the new map.", reached, len(r.Nodes))
	printf("Until their leases expire, they obey the master that they know.")
	printf("A node cannot follow if its certificates or its CA are newer than the recovered state; add it again.")
	if r.Behind {
		a.PrintWarning("This node's state is older than that map. Facts that are not in the map and its roster, such as tags, come from the old state.")
		a.PrintWarning("Certificates, passwords and recipient keys that people got since then are lost.")
	}
	warnOfLocked(a, r)
	warnOfUnheard(a, r)
	printLost(a, r.Lost)
	a.ListNames("Removed, because the newest roster does not have them:", r.Removed)
	printConsequences(a, printf, r)
}

// printAnswers prints the maps and what each node has answered. It returns how many had no problem.
func printAnswers(printf func(format string, args ...any), r rpc.RecoverReply) (reached int) {
	printf("Newest map found:  version %s, hash %s", r.From, r.FromHash)
	printf("Next map:          version %s, with %s as its only candidate, voter and master", r.Version, r.Node)
	for _, n := range r.Nodes {
		vote := ""
		if n.Voter {
			vote = ", votes"
		}
		if slices.Contains(r.Locked, string(n.Name)) {
			vote += ", locked"
		}
		switch {
		case n.Version.IsZero():
			printf("  %s (%s%s): not reached: %s", n.Name, n.Role, vote, n.Problem)
		case n.Problem != "":
			printf("  %s (%s%s): holds map %s; %s", n.Name, n.Role, vote, n.Version, n.Problem)
		default:
			reached++
			printf("  %s (%s%s): holds map %s", n.Name, n.Role, vote, n.Version)
		}
	}
	return reached
}

// printConsequences prints what happens to settings, roles, jobs and join tokens.
func printConsequences(a *core.App, printf func(format string, args ...any), r rpc.RecoverReply) {
	for _, line := range r.Weakened {
		a.PrintWarning("WARNING: a security setting may allow more than before: %s", line)
	}
	for _, line := range append(r.CAWarnings, r.Scopes...) {
		a.PrintWarning("WARNING: %s", line)
	}
	if r.Unlocks {
		a.PrintWarning("The disks of master candidates are not locked any more, because nobody is left who could unlock them. To lock them again: gnt-cluster admin modify NAME --recipient KEY, then gnt-cluster modify --autolock=yes")
	}
	if r.Locks { // a stolen disk must not become a candidate again
		a.ListNames("Regular, because the cluster locks its disks (to promote one: gnt-node modify --master-candidate=yes NODE):", r.Again)
	} else {
		a.ListNames("Regular at first, and promoted again when they answer:", r.Again)
	}
	if r.Jobs > 0 {
		printf("%d jobs fail with the error \"interrupted by recovery\".", r.Jobs)
	}
	if r.Strings > 0 {
		printf("%d join tokens that are not known to be used are revoked.", r.Strings)
	}
}

// warnOfLocked names the voters that are not lost, but wait for somebody to unlock them.
func warnOfLocked(a *core.App, r rpc.RecoverReply) {
	if len(r.Locked) > 0 {
		a.PrintWarning("WARNING: These voters are locked, not lost: %s. If they make a majority, the cluster needs no recovery. On your workstation, run: gnt-cluster unlock %s --identity FILE",
			strings.Join(r.Locked, ", "), strings.Join(r.Locked, " "))
	}
}

// warnOfUnheard names the nodes that may know of revocations which the recovery undoes.
func warnOfUnheard(a *core.App, r rpc.RecoverReply) {
	var unheard []string
	for _, n := range r.Nodes {
		if n.Version.IsZero() || n.Version.Newer(r.From) {
			unheard = append(unheard, string(n.Name))
		}
	}
	if len(unheard) == 0 {
		return
	}
	a.PrintWarning("WARNING: Revocations may have been lost: these nodes have not been heard, or hold a newer map than %s: %s", r.From, strings.Join(unheard, ", "))
	a.PrintWarning("Whatever was removed or restricted after that map is valid again. Review gnt-cluster admin list, rapi-user list and grants show.")
	if len(r.Settings) > 0 {
		a.PrintWarning("Review these settings, too: %s", strings.Join(r.Settings, " "))
	}
	if r.Suspends {
		a.PrintWarning("When a node returns with a newer map, the master suspends what that map had revoked: see gnt-cluster suspended.")
	} else {
		a.PrintWarning("When a node returns with a newer map, gnt-cluster verify names what came back. Below feature level 7 nothing is suspended.")
	}
}

// printLost prints whose access ends, and how to give it back.
func printLost(a *core.App, lost map[string][]string) {
	if len(lost) > 0 {
		printAccess(a, "These lose access, because it was removed or changed after this state was written:", lost)
		a.PrintWarning("Whoever should have it again: gnt-cluster admin, gnt-cluster rapi-user, gnt-cluster unlock-key.")
	}
}

// printAccess prints who has which access.
func printAccess(a *core.App, heading string, access map[string][]string) {
	a.PrintWarning("%s", heading)
	for _, name := range slices.Sorted(maps.Keys(access)) {
		who := name
		if name == "" {
			who = "in a safe"
		}
		a.PrintWarning("  %s: %s", who, strings.Join(access[name], ", "))
	}
}
