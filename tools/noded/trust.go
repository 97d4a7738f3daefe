package noded

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/rpc"
	"rolekey/tools/console"
)

func trustCommand(root *string, std console.Streams) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:     "trust HASH [--yes]",
		Short:   "Accept a candidate map whose hash you have verified",
		Example: `  noded trust 5feceb66ffc86f38d952786c6d696c79c2dbc239dd4e91b46729d73a27fb57e9`,
		Args:    arguments(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			hash, err := cluster.ParseDigest(args[0])
			if err != nil {
				return fmt.Errorf("trust: %w", err)
			}
			if !yes && !confirmHash(std, hash) {
				return fmt.Errorf("trust: %w; give --yes", errDeclined)
			}
			return trust(cmd.Context(), *root, hash, std.Out)
		},
	}

	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask whether you compared the hash")
	return cmd
}

// confirmHash asks the user to confirm that hash is the hash of the master's candidate map, and reports
// whether the answer is yes. No answer means no.
func confirmHash(std console.Streams, hash cluster.Digest) bool {
	fmt.Fprintf(std.Err, "This node will obey the master and the candidates in map %s.\nDoes gnt-cluster map on the master show this hash? [y/N] ", hash)
	answer, _ := console.ReadAnswer(std.In)
	return console.IsYes(answer)
}

func trust(ctx context.Context, root string, hash cluster.Digest, out io.Writer) error {
	var r rpc.TrustReply
	if err := call(ctx, root, http.MethodPost, rpc.LocalTrust, rpc.TrustRequest{Hash: hash}, &r); err != nil {
		return fmt.Errorf("trust: %w", err)
	}
	return printTrust(out, r)
}

func printTrust(out io.Writer, r rpc.TrustReply) error {
	from := "received from " + string(r.From)
	if r.From == "" {
		from = "delivered by the master"
	}

	switch {
	case r.Previous == r.Version:
		fmt.Fprintf(out, "this node already has map %s\n", r.Version)
	case r.Previous.IsZero():
		fmt.Fprintf(out, "map %s is in force, %s; this node had none before\n", r.Version, from)
	default:
		fmt.Fprintf(out, "map %s is in force, %s; it replaces map %s\n", r.Version, from, r.Previous)
	}

	if !r.Fresh {
		fmt.Fprintln(out, "the map becomes fresh with the master's next beacon: see noded status")
	}
	for _, p := range r.Problems {
		fmt.Fprintln(out, "problem:", safetext.Line(p))
	}

	if !r.Durable {
		return cluster.Errorf(cluster.CodeInternal, "trust: the map is in force, but not on disk yet").
			WithHint("noded tries again; read its log before you restart this machine")
	}
	return nil
}
