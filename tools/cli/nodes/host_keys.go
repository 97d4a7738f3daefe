package nodes

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/console"
)

// NewAcceptHostKeysCommand returns the command "gnt-node accept-host-keys".
func NewAcceptHostKeysCommand(a *core.App) *cobra.Command {
	var s core.Submission
	var reject, force bool

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "accept-host-keys NODE",
		Short:   "Accept or reject a master candidate's changed SSH host keys",
		Example: "  gnt-node accept-host-keys node2\n  gnt-node accept-host-keys --reject node2",
		Args:    core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var d wire.NodeDetails
			if err := a.Client.Get(cmd.Context(), core.BuildNodePath(args[0], "/details"), &d); err != nil {
				return core.UnknownNode(err, args[0])
			}

			p := d.PendingHostKeys
			if p == nil {
				return cluster.Errorf(cluster.CodeNotFound, "Node %s has no new host keys to accept or reject", args[0]).
					WithHint("gnt-cluster verify compares the host keys of all nodes with the roster")
			}

			if !force && !s.DryRun {
				if err := a.RequireConfirmation(buildHostKeysQuestion(args[0], d, reject)); err != nil {
					return err
				}
			}

			return decideHostKeys(a, cmd, s, args[0], wire.HostKeysDecision{Digest: p.Digest, Reject: reject})
		},
	})

	f := cmd.Flags()
	f.BoolVar(&reject, "reject", false, "reject the new keys, even if the node reports them again")
	f.BoolVarP(&force, "force", "f", false, "do not ask whether you have compared the fingerprints")
	s.AddFlags(cmd)
	return cmd
}

func decideHostKeys(a *core.App, cmd *cobra.Command, s core.Submission, node string, d wire.HostKeysDecision) error {
	return core.RunJob(cmd.Context(), a, s, http.MethodPost, core.BuildNodePath(node, "/host-keys"), d, func(e *jobresult.Ending) error {
		out, err := decodeNodeChange(e.Job, node)
		e.JSON = out
		if !a.AsJSON {
			for _, c := range out.Changes {
				a.PrintData(" - %s -> %s", c[0], c[1])
			}
		}
		return err
	})
}

// buildHostKeysQuestion returns the confirmation prompt, which shows the node's old and new SSH host
// keys.
func buildHostKeysQuestion(node string, d wire.NodeDetails, reject bool) string {
	p := d.PendingHostKeys
	var b strings.Builder
	fmt.Fprintf(&b, "The sshd of node %s has had other host keys, or another port, since %s.\n", node, console.FormatTime(p.Since))
	if p.Rejected {
		b.WriteString("They have been rejected before.\n")
	}
	fmt.Fprintf(&b, "It had:\n%sIt has:\n%s  port %d\n", indentLines(d.HostKeys), indentLines(p.HostKeys), p.SSHPort)

	if reject {
		b.WriteString("Reject them?")
	} else {
		b.WriteString("Accept them on all nodes?")
	}
	return b.String()
}

func indentLines(lines []string) string {
	var b strings.Builder
	for _, l := range lines {
		fmt.Fprintf(&b, "  %s\n", safetext.Line(l))
	}
	return b.String()
}

// pendingHostKeys formats, for "gnt-node info", a node's changed SSH host keys that have not been
// accepted.
func pendingHostKeys(p *wire.PendingHostKeys) any {
	if p == nil {
		return []string{}
	}

	state := "to be accepted or rejected"
	if p.Rejected {
		state = "rejected"
	}
	return []console.Item{
		{Key: "host keys", Value: append([]string{}, p.HostKeys...)},
		{Key: "ssh port", Value: p.SSHPort},
		{Key: "since", Value: console.FormatTime(p.Since)},
		{Key: "state", Value: state},
	}
}
