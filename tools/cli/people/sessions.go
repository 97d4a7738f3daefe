package people

import (
	"github.com/spf13/cobra"

	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/console"
)

// NewSessionsCommand returns the "gnt-cluster sessions" command.
func NewSessionsCommand(a *core.App) *cobra.Command {
	return a.AddJSONFlag(&cobra.Command{
		Use:     "sessions",
		Short:   "List root's SSH connections on all nodes",
		Example: "  gnt-cluster sessions\n  gnt-cluster sessions --json | jq '.sessions[] | select(.kind == \"unknown\")'",
		Args:    core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var list wire.Sessions
			if err := a.Client.Get(cmd.Context(), "/2/sessions", &list); err != nil {
				return err
			}

			if !a.AsJSON {
				if err := printSessions(a, list); err != nil {
					return err
				}
			}
			return a.End(cmd.Context(), jobresult.Ending{JSON: list, Findings: listMissingSessions(list.Problems), Verdict: "The list is incomplete."})
		},
	})
}

func printSessions(a *core.App, list wire.Sessions) error {
	lines := [][]string{{"Node", "Who", "Key", "From", "Since", "PID"}}
	for _, s := range list.Sessions {
		lines = append(lines, []string{
			string(s.Node), s.DescribeOwner(), s.DescribeKey(), s.DescribeOrigin(),
			console.FormatTime(s.Since), console.FormatValue(s.PID),
		})
	}
	return console.WriteLines(a.Out, lines, "")
}

// listMissingSessions returns a finding for each node whose SSH connections may be missing from the
// list of sessions.
func listMissingSessions(problems []wire.SessionsProblem) (list finding.List) {
	for _, p := range problems {
		list = append(list, finding.Finding{
			Code:     "sessions-unknown",
			Severity: finding.Unknown,
			Subjects: finding.AboutNode(p.Node, p.Problem),
			Text:     "connections may be missing",
		})
	}
	return list
}
