package recovery

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/rpc"
	"rolekey/tools/cli/clusterwide"
	"rolekey/tools/cli/core"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// recoverFlags are the flags of gnt-cluster recover.
type recoverFlags struct {
	core.KeyFlags
	dryRun, yes bool
}

// NewRecoverCommand returns the "gnt-cluster recover" command.
func NewRecoverCommand(a *core.App) *cobra.Command {
	var f recoverFlags
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "recover --recovery-key FILE [--identity FILE]",
		Short: "Recover the cluster after losing a majority of the voters",
		Example: `  gnt-cluster recover --dry-run
  gnt-cluster recover --recovery-key /mnt/recovery.age --identity /mnt/age.key
  gnt-cluster recover --recovery-key /mnt/recovery.age --identity ~/.ssh/id_ed25519 --yes-do-it`,
		Args: core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return recoverCluster(cmd.Context(), a, f, cmd.InOrStdin())
		},
	})

	f.AddFlags(cmd)
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "show what would happen, but change nothing; keys are optional, and are checked if given")
	cmd.Flags().BoolVar(&f.yes, "yes-do-it", false, "confirm that a majority of the voters is permanently lost, and that nobody else is recovering the cluster")
	return cmd
}

func recoverCluster(ctx context.Context, a *core.App, f recoverFlags, in io.Reader) error {
	if !f.dryRun && len(f.Keys) == 0 {
		return console.UsageErrorf("Give --recovery-key, the file that gnt-cluster init wrote, or --dry-run")
	}
	if f.UsesStdin() && !f.yes && !f.dryRun {
		return console.UsageErrorf("The command reads a key from standard input, so it cannot ask a question: give --yes-do-it")
	}

	keys, err := core.ReadRecoveryKeys(ctx, a, f.KeyFlags, in)
	if err != nil {
		return err
	}
	defer core.ClearKeys(keys)

	a.PrintNote("Asking all nodes for the newest candidate map...")
	var plan rpc.RecoverReply
	if err := askNoded(ctx, a, rpc.LocalRecover, rpc.RecoverRequest{DryRun: f.dryRun}, &plan); err != nil {
		return err
	}
	if plan.Durable {
		a.PrintResult("An interrupted recovery is completed: map %s is in force.", plan.Version)
		return awaitMasterRole(ctx, a, plan, plan)
	}

	printf := a.PrintResult
	if f.dryRun && !a.AsJSON {
		// The plan is the only result of a dry run, so it goes to standard output.
		printf = a.PrintData
	}
	printRecovery(a, printf, plan)
	if f.dryRun {
		return finishDryRecovery(a, plan, keys)
	}

	sigs, err := signRecovery(plan.Payload, plan.Recovery, keys)
	if err != nil {
		return err
	}

	if !f.yes && !a.AskQuestion(in, "Is a majority of the voters lost for good, and is nobody recovering the cluster on another node?") {
		return &console.ExitError{Code: console.ExitDeclined, Text: "Aborted: nothing was changed."}
	}

	var done rpc.RecoverReply
	if err := askNoded(ctx, a, rpc.LocalRecover, rpc.RecoverRequest{Payload: plan.Payload, Signatures: sigs}, &done); err != nil {
		return err
	}
	return awaitMasterRole(ctx, a, plan, done)
}

// finishDryRecovery completes "recover --dry-run". If recovery keys were given, it checks that they can
// sign the planned map, as a real run would. With --json, it prints the plan.
func finishDryRecovery(a *core.App, plan rpc.RecoverReply, keys []ed25519.PrivateKey) error {
	if len(keys) > 0 {
		if _, err := signRecovery(plan.Payload, plan.Recovery, keys); err != nil {
			return err
		}
	}
	if a.AsJSON {
		return a.PrintJSON(plan)
	}
	return nil
}

// awaitMasterRole finishes a cluster recovery. It waits until this node is the master. Then it waits up
// to followTimeout for the other nodes to accept the new map. Nodes that were unreachable when the
// recovery was planned are not waited for. Finally it prints the recovery's result r.
func awaitMasterRole(ctx context.Context, a *core.App, plan, r rpc.RecoverReply) error {
	for _, p := range r.Problems {
		a.PrintWarning("problem: %s", p)
	}

	if err := clusterwide.AwaitReady(ctx, a); err != nil {
		return err
	}

	plan.Node = r.Node
	plan.Version = r.Version
	plan.Restore = &rpc.RestoreReport{}
	late := awaitFollowers(ctx, a, plan)
	if len(late) == 0 {
		return printRecovered(a, "The cluster works again", r)
	}

	warnOfNotFollowing(a, "does not follow", &rpc.RestoreReport{NotFollowing: late})
	for _, name := range slices.Sorted(maps.Keys(late)) {
		r.Problems = append(r.Problems, fmt.Sprintf("%s does not follow: %s", name, late[name]))
	}

	if err := printRecovered(a, "The cluster is recovered", r); err != nil {
		return err
	}
	return &console.ExitError{Code: console.ExitPending, Text: "Not all nodes that answered follow the recovered cluster; gnt-cluster status says what to do."}
}

// printRecovered prints the result of a recovery or a restore.
func printRecovered(a *core.App, outcome string, r rpc.RecoverReply) error {
	if a.AsJSON {
		return a.PrintJSON(r)
	}
	a.PrintResult("%s: %s is its master, in map %s with hash\n%s", outcome, r.Node, r.Version, r.Hash)
	return nil
}

// askNoded makes a call to the node daemon of this machine.
func askNoded(ctx context.Context, a *core.App, path string, req, reply any) error {
	node := a.Client.NewNodedClient()
	defer node.Close()
	stop := a.ShowWait("the node daemon")
	err := node.Do(ctx, http.MethodPost, path, req, reply)
	stop()
	switch {
	case errors.Is(err, os.ErrPermission):
		return client.ErrNotRoot
	case core.IsUnanswered(err):
		return core.ErrNodedSilent
	}
	return err
}

// signRecovery signs an encoded map with each of the given private keys. Every key must be one of the
// cluster's recovery keys, which are listed in want.Keys. At least want.Threshold distinct keys are
// required.
func signRecovery(payload []byte, want candmap.Recovery, keys []ed25519.PrivateKey) ([]candmap.Signature, error) {
	var sigs []candmap.Signature
	for _, k := range keys {
		public, _ := k.Public().(ed25519.PublicKey)
		if !slices.ContainsFunc(want.Keys, func(w candmap.SigningKey) bool { return public.Equal(w.Public()) }) {
			return nil, cluster.Errorf(cluster.CodeBadFormat, "a given recovery key does not belong to this cluster, or it was replaced")
		}

		sig, err := candmap.SignMap(k, payload)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(sigs, func(s candmap.Signature) bool { return s.KeyID == sig.KeyID }) {
			sigs = append(sigs, sig)
		}
	}

	if len(sigs) < int(want.Threshold) {
		return nil, cluster.Errorf(cluster.CodeBadFormat, "only %d recovery keys are given, but %d must sign", len(sigs), want.Threshold)
	}
	return sigs, nil
}

// printRecovery prints what the recovery will do. It prints the plan with printf, and warnings to
// standard error.
func printRecovery(a *core.App, printf func(format string, args ...any), r rpc.RecoverReply) {
	reached := printAnswers(printf, r)
	printf("%d of %d other nodes were reached. The others follow when they hear of the new map.", reached, len(r.Nodes))
	printf("Until their leases expire, they obey the master that they know.")
	printf("A node cannot follow if its certificates or its CA are newer than the recovered state; add it again.")

	if r.Behind {
		a.PrintWarning("This node's state is older than that map. Facts that are not in the map and its roster, such as tags, come from the old state.")
		a.PrintWarning("Secrets, grants, passwords, and people's certificates and recipient keys that were set since then are lost.")
	}

	warnOfLocked(a, r)
	warnOfUnheard(a, r)
	printLost(a, r.Lost)
	a.ListNames("Removed, because the newest roster does not have them:", r.Removed)
	printConsequences(a, printf, r)
	warnOfErasure(a, r)
	if r.Copies != nil {
		printCopies(a, printf, *r.Copies)
	}
}

// printCopies prints how far each candidate's copy of the raft log reaches. It warns if recovering on
// another node or from a backup might lose fewer changes than recovering here.
func printCopies(a *core.App, printf func(format string, args ...any), r rpc.StateCopyReport) {
	printf("%s", r.DescribeOwn())
	for _, p := range r.Peers {
		switch {
		case p.End == nil:
		case p.End.Map.IsZero():
			printf("%s says that it has no copy.", p.Name)
		default:
			printf("%s says that its log ends in %s.", p.Name, p.End)
		}
	}

	if p := r.FindPreferred(); p != nil && p.End != nil {
		a.PrintWarning("WARNING: %s claims newer state. Recover there instead, but only if you trust it with the recovery key.", p.Name)
	}
	for _, uncertainty := range r.ListDoubts() {
		a.PrintWarning("%s.", uncertainty)
	}
	if r.LosesChanges() {
		a.PrintWarning("WARNING: This node's copy is outdated; %s", r.AdviseBackup())
	}
}

// warnOfErasure warns that the recovery erases the state on the other master candidates, and lists
// these candidates. Any of them may have later changes than this node. Comparing maps cannot rule that
// out, because some changes produce no new map.
func warnOfErasure(a *core.App, r rpc.RecoverReply) {
	var names []string
	for _, n := range r.Nodes {
		if n.Role == cluster.RoleMaster.String() || n.Role == cluster.RoleCandidate.String() {
			names = append(names, string(n.Name))
		}
	}
	if len(names) == 0 {
		return
	}

	a.PrintWarning("WARNING: Other candidates may hold later changes. The recovery erases the state on %s, "+
		"with all secrets, grants, API users, passwords and tags that this node lacks.", strings.Join(names, ", "))
}

// printAnswers prints the newest map that was found, the map that will replace it, and each node's
// answer. It returns the number of nodes that answered without a problem.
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

// printConsequences prints how a recovery or restore affects settings, roles, jobs and join tokens.
func printConsequences(a *core.App, printf func(format string, args ...any), r rpc.RecoverReply) {
	for _, line := range r.Weakened {
		a.PrintWarning("WARNING: a security setting may allow more than before: %s", line)
	}
	for _, text := range append(r.CAWarnings, r.Scopes...) {
		lines := strings.Split(text, "\n")
		a.PrintWarning("WARNING: %s", lines[0])
		for _, line := range lines[1:] {
			a.PrintWarning("    %s", strings.TrimSpace(line))
		}
	}

	if r.Unlocks {
		a.PrintWarning("The disks of master candidates are not locked any more, because nobody is left who could unlock them. " +
			"To lock them again: gnt-cluster admin modify NAME --recipient KEY, then gnt-cluster modify --autolock=yes")
	}

	printFormerCandidates(a, r)
	a.ListNames("Demoted, drained or set offline, and out of the candidate pool until you run gnt-node promote NODE:", r.StayOut)

	if r.Jobs > 0 {
		printf("%d jobs fail with the error \"interrupted by recovery\".", r.Jobs)
	}
	if r.Strings > 0 {
		printf("%d join tokens that are not known to be used are revoked.", r.Strings)
	}
}

// printFormerCandidates prints the nodes that lose the candidate role, and how they get it back.
func printFormerCandidates(a *core.App, r rpc.RecoverReply) {
	if r.FollowsGaneti {
		a.ListNames("Regular at first; Ganeti's master is promoted when it answers, "+
			"and the others when rolekey ganeti sync confirms them:", r.Again)
	} else {
		a.ListNames("Regular until you decide (if you trust the machine: gnt-node promote NODE; "+
			"if it is gone, stolen or broken into: gnt-node remove NODE):", r.Again)
	}

	if len(r.Withheld) > 0 {
		a.PrintWarning("Until its promotion, such a node keeps its files of these grants, "+
			"and gets no new secret, file or certificate for them: %s", strings.Join(r.Withheld, ", "))
	}
}

// warnOfLocked warns about voters that are not lost but merely waiting to be unlocked, since unlocking
// them may make the recovery unnecessary.
func warnOfLocked(a *core.App, r rpc.RecoverReply) {
	if len(r.Locked) > 0 {
		a.PrintWarning("WARNING: These voters are locked, not lost: %s. If they make a majority, "+
			"the cluster needs no recovery; %s",
			strings.Join(r.Locked, ", "), finding.DescribeUnlock(r.Locked...))
	}
}

// warnOfUnheard warns that a cluster recovery may undo revocations. The recovery starts from the map
// r.From, and so misses the revocations in newer maps. The warning lists the nodes that have a newer
// map and the nodes that did not answer.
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

	a.PrintWarning("WARNING: Revocations may have been lost: these nodes have not been heard, or hold a newer map than %s: %s",
		r.From, strings.Join(unheard, ", "))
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

// printLost prints who loses access through the recovery, and how to give it back.
func printLost(a *core.App, lost map[string][]string) {
	if len(lost) > 0 {
		printAccess(a, "These lose access, because it was removed or changed after this state was written:", lost)
		a.PrintWarning("Whoever should have it again: gnt-cluster admin, gnt-cluster rapi-user, gnt-cluster unlock-key.")
	}
}

// printAccess prints the heading, followed by one line for each element of the map. A line shows a name
// and the kinds of access that belong to that name.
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
