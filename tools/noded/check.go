package noded

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"rolekey/candmap/clocks"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/rpc"
	"rolekey/tools/console"
	"rolekey/tools/nodereport"
)

func checkCommand(root *string, std console.Streams) *cobra.Command {
	var req rpc.CheckRequest
	var asJSON bool

	cmd := &cobra.Command{
		Use:   "check",
		Short: "Check that this machine can work as a node",
		Example: `  noded check
  noded check --json
  noded check --no-ssh-setup    # before gnt-cluster init with that option`,
		Args: arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			reply, err := fetchCheck(cmd.Context(), *root, req)
			if err != nil {
				reply = nodereport.DescribeCheckFailure(err)
			}

			if asJSON {
				err = errors.Join(err, console.WriteJSON(std.Out, reply))
			} else if err == nil {
				printCheck(std.Out, reply)
			}

			if err != nil || reply.OK {
				return err
			}
			return fmt.Errorf("check: %d found, %d not checked", len(reply.Findings), len(reply.Unchecked))
		},
	}

	cmd.Flags().BoolVar(&asJSON, "json", false, "print the result as JSON")
	cmd.Flags().BoolVar(&req.NoSSHSetup, "no-ssh-setup", false, "check for a cluster that does not manage SSH")
	cmd.Flags().StringVar(&req.SSHKeyType, "ssh-key-type", "", "check for a cluster with this type of SSH key: `ed25519|ecdsa|rsa` (default: ed25519)")
	return cmd
}

func fetchCheck(ctx context.Context, root string, req rpc.CheckRequest) (rpc.CheckReply, error) {
	return nodereport.FetchCheck(req, func(verb, path string, req, resp any) error { return call(ctx, root, verb, path, req, resp) })
}

func printCheck(w io.Writer, r rpc.CheckReply) {
	switch {
	case r.OK && len(r.Report) == 0:
		fmt.Fprintln(w, "No problems found.")
	case r.OK && len(clocks.SelectFindings(r.Report)) == len(r.Report):
		fmt.Fprintln(w, "A clock in the cluster needs attention.")
	default:
		fmt.Fprintln(w, "This machine needs attention.")
	}

	nodereport.PrintFaults(w, r)
	for _, name := range r.Passed {
		fmt.Fprintf(w, "ok: %s\n", safetext.Line(string(name)))
	}
	for _, s := range r.Skipped {
		fmt.Fprintf(w, "skipped: %s: %s\n", safetext.Line(string(s.Check)), safetext.Line(s.Reason))
	}
	for _, line := range r.Inventory {
		fmt.Fprintln(w, console.AdaptProse(w, "note: "+safetext.Line(line)))
	}
}

// warnAfterJoin runs noded's checks on a node that has just joined, and prints the problems to w.
//
// The given CheckReply is the result of the same checks before the join. It is needed to detect an
// authorized_keys file that is shared with another node of this cluster, because the keys written by
// that node can be recognized only before the join.
func warnAfterJoin(ctx context.Context, root string, before rpc.CheckReply, w io.Writer) {
	after, err := fetchCheck(ctx, root, rpc.CheckRequest{})
	if err != nil {
		after = nodereport.DescribeCheckFailure(err)
	}

	if slices.Contains(after.Passed, rpc.CheckSharing) && !before.Member {
		for _, f := range before.Report.SelectCode(finding.Code("check-" + rpc.CheckSharing)) {
			f.Text = "before the join, " + f.Text
			f.Remedies = []finding.Remedy{finding.GiveAdvice("give it a key file of its own").
				WithCondition("unless this machine was a node of this cluster before")}
			after.Report = append(after.Report, f)
		}
	}

	nodereport.WarnOfFaults(w, after)
}
