package recovery

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/report/textform"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// NewFailoverCommand returns the "gnt-cluster master-failover" command.
func NewFailoverCommand(a *core.App) *cobra.Command {
	var to string
	var noVoting, yes, ignoreOffline bool

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "master-failover [--to NODE]",
		Aliases: []string{"masterfailover"},
		Short:   "Move the master role to this node or another candidate",
		Example: `  gnt-cluster master-failover
  gnt-cluster master-failover --to node2.example.com`,
		Args: core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if noVoting {
				return refuseNoVoting()
			}
			return runFailover(cmd.Context(), a, to)
		},
	})

	cmd.Flags().StringVar(&to, "to", "", "hand the role to this master candidate (on the master, or with --via)")
	cmd.Flags().BoolVar(&noVoting, "no-voting", false, "refused: Rolekey always needs a majority")
	cmd.Flags().BoolVar(&yes, "yes-do-it", false, "accepted as in Ganeti, without effect")
	cmd.Flags().BoolVar(&ignoreOffline, "ignore-offline-nodes", false, "accepted as in Ganeti, without effect")
	for _, ganetis := range []string{"no-voting", "yes-do-it", "ignore-offline-nodes"} {
		cmd.Flags().Lookup(ganetis).Hidden = true
	}
	return cmd
}

// refuseNoVoting returns the error for Ganeti's option --no-voting, which Rolekey does not support. The
// error explains what to use instead.
func refuseNoVoting() error {
	return &core.PrereqError{
		Class: "wrong_input",
		Text:  "A failover without a vote is impossible: the voters would sign no map of such a master, and no node would obey it",
		Hint: "a majority of the voters replaces a dead master by itself; if that majority or the only voter is lost, see gnt-cluster recover --help; " +
			"to depose a master that you no longer trust, run gnt-cluster evict on the other voters",
	}
}

func runFailover(ctx context.Context, a *core.App, to string) error {
	if to == "" {
		if err := mayTakeOver(ctx, a); err != nil {
			return err
		}
	}

	stop := a.ShowWait("the change of the master")
	r, err := a.Client.FailOver(ctx, to)
	stop()
	if err != nil {
		return convertToGanetiError(a, err, to)
	}

	if a.AsJSON {
		return a.PrintJSON(r)
	}
	console.WriteItems(a.Out, []console.Item{
		{Key: "Master", Value: string(r.Master)},
		{Key: "Previous master", Value: string(r.Previous)},
		{Key: "Map", Value: r.Version.String()},
	})
	return nil
}

// convertToGanetiError converts the error that the failover target is already the master into an error
// with Ganeti's class "wrong_input". Scripts get Ganeti's wording, whereas interactive users get a
// plainer text and a hint. Other errors are returned unchanged.
func convertToGanetiError(a *core.App, err error, to string) error {
	var e *cluster.Error
	if errors.As(err, &e) && e.Code == cluster.CodeConflict && textform.IsAlreadyMaster(e.Message) {
		refusal := &core.PrereqError{Class: "wrong_input", Text: e.Message}
		if a.IsInteractive() {
			refusal.Text = cmp.Or(to, "This node") + " is already the master"
			refusal.Hint = "to hand the role to another candidate: gnt-cluster master-failover --to NODE"
		}
		return refusal
	}
	return err
}

// mayTakeOver returns an error, worded as in Ganeti, if this machine cannot become master.
//
// Checking whether this node is already the master is left to masterd. The local map is unreliable for
// that check: a former master that was cut off from the cluster is still the master in its own map.
func mayTakeOver(ctx context.Context, a *core.App) error {
	if a.Client.IsRemote() {
		return console.UsageErrorf("over the remote API, say which candidate shall be master: --to NODE")
	}

	s, err := a.Client.FetchNodeStatus(ctx)
	switch {
	case err != nil || s.NeedsUpgrade:
		return a.Client.ExplainSilence(ctx, err)
	case s.State == "none" || s.State == "removed":
		return client.NoClusterError()
	case !client.IsCandidate(s.Role):
		return &core.PrereqError{
			Class: "wrong_state",
			Text:  "This node is not among the nodes marked as master candidates. Only these can become master",
			Hint:  "promote it first, on the master " + string(s.Master) + ": gnt-node modify --master-candidate=yes " + string(s.Name),
		}
	}
	return nil
}

// NewMasterPingCommand returns the "gnt-cluster master-ping" command.
func NewMasterPingCommand(a *core.App) *cobra.Command {
	return &cobra.Command{
		Use:     "master-ping",
		Short:   "Test whether this node is the working master",
		Example: "  gnt-cluster master-ping && echo here",
		Args:    core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var i wire.Info
			if err := a.Client.Get(cmd.Context(), "/2/info", &i); err != nil || !i.Rolekey.Ready {
				return &console.ExitError{Code: console.ExitFailed, Text: ""}
			}
			return nil
		},
	}
}
