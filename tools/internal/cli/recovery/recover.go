package recovery

import (
	"context"
	"crypto/ed25519"
	"errors"
	"io"
	"net/http"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/cli/clusterwide"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/keyinput"
)

// recoverFlags are the flags of gnt-cluster recover.
type recoverFlags struct {
	keyinput.KeyFlags
	dryRun, yes bool
}

// NewRecoverCommand returns the command recover.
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
		return core.UsageErrorf("Give --recovery-key, the file that gnt-cluster init wrote, or --dry-run")
	}
	if f.UsesStdin() && !f.yes && !f.dryRun {
		return core.UsageErrorf("The command reads a key from standard input, so it cannot ask a question: give --yes-do-it")
	}
	keys, err := keyinput.ReadRecoveryKeys(ctx, a, f.KeyFlags, in)
	if err != nil {
		return err
	}
	defer keyinput.ClearKeys(keys)
	a.PrintNote("Asking all nodes for the newest candidate map...")
	var plan rpc.RecoverReply
	if err := askNoded(ctx, a, rpc.LocalRecover, rpc.RecoverRequest{DryRun: f.dryRun}, &plan); err != nil {
		return err
	}
	if plan.Durable {
		a.PrintResult("An interrupted recovery is completed: map %s is in force.", plan.Version)
		return awaitMasterRole(ctx, a, plan)
	}
	printf := a.PrintResult
	if f.dryRun && !a.AsJSON {
		printf = a.PrintData // the plan is all that a dry run returns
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
		return &core.ExitError{Code: core.ExitDeclined, Text: "Aborted: nothing was changed."}
	}
	var done rpc.RecoverReply
	if err := askNoded(ctx, a, rpc.LocalRecover, rpc.RecoverRequest{Payload: plan.Payload, Signatures: sigs}, &done); err != nil {
		return err
	}
	return awaitMasterRole(ctx, a, done)
}

// finishDryRecovery checks the keys, if any are given, as the real command does.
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

// awaitMasterRole waits until this node is master.
func awaitMasterRole(ctx context.Context, a *core.App, r rpc.RecoverReply) error {
	for _, p := range r.Problems {
		a.PrintWarning("problem: %s", p)
	}
	if err := clusterwide.AwaitReady(ctx, a); err != nil {
		return err
	}
	return printRecovered(a, "The cluster works again", r)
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
		return apiclient.ErrNotRoot
	case core.IsUnanswered(err):
		return core.ErrNodedSilent
	}
	return err
}

// signRecovery signs with every key that belongs to the cluster. Too few keys are an
// error.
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
