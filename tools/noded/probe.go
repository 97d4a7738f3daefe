package noded

import (
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"rolekey/internal/safetext"
	"rolekey/rpc"
	"rolekey/tools/console"
)

// errNotAccepted makes "noded probe" exit with a failure code. It is not printed, because the command's
// output already gives the reason.
var errNotAccepted = errors.New("the call was not accepted")

func probeCommand(root *string, std console.Streams) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:               "probe NODE",
		Short:             "Test whether a node accepts a privileged call from this one",
		Example:           "  noded probe node2",
		Args:              arguments(1, 1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			var result rpc.ProbeResult
			err := call(cmd.Context(), *root, http.MethodPost, rpc.ProbePath, rpc.LocalProbeRequest{Node: args[0]}, &result)
			if err != nil {
				return fmt.Errorf("probe: %w", err)
			}

			if err := printProbe(std.Out, result, asJSON); err != nil {
				return err
			}
			if result.Outcome != rpc.ProbeAccepted {
				return errNotAccepted
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the result as JSON")
	return cmd
}

func printProbe(w io.Writer, r rpc.ProbeResult, asJSON bool) error {
	if asJSON {
		return console.WriteJSON(w, r)
	}

	fmt.Fprintf(w, "Used this node's %s certificate, digest %s\n", r.Certificate, r.Digest)
	switch r.Outcome {
	case rpc.ProbeAccepted:
		fmt.Fprintf(w, "%s accepted the call\n", r.Name)
	case rpc.ProbeRefused:
		fmt.Fprintf(w, "%s refused the call: %s (%s)\n", r.Name, r.Reason, r.Code)
	default:
		fmt.Fprintf(w, "No answer from %s: %s\n", r.Name, r.Reason)
	}
	return safetext.Lost(w)
}
