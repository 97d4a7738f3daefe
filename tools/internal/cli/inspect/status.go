package inspect

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/internal/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/output"
)

// NewStatusCommand returns the command status.
func NewStatusCommand(a *core.App) *cobra.Command {
	return a.AddJSONFlag(&cobra.Command{
		Use:   "status",
		Short: "Show whether the cluster is healthy, and what to do if not",
		Example: `  gnt-cluster status
  gnt-cluster status --via node1.example.org
  gnt-cluster status --json | jq -r '.findings[].code'`,
		Args: core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return showStatus(cmd.Context(), a) },
	})
}

// statusReport is the JSON of the command.
type statusReport struct {
	OK bool `json:"ok"`
	wire.Status
}

func showStatus(ctx context.Context, a *core.App) error {
	s, err := fetchStatus(ctx, a)
	code := chooseStatusExit(s.Level)
	if err != nil {
		code = core.FindExitCode(err)
		if s, err = explainMissingStatus(ctx, a, err); err != nil {
			return err
		}
	}
	if !a.AsJSON {
		printStatus(ctx, a, s)
	} else if err := a.PrintJSON(statusReport{code == core.ExitOK, s}); err != nil {
		return err
	}
	if code != core.ExitOK {
		return &core.ExitError{Code: code}
	}
	return nil
}

func fetchStatus(ctx context.Context, a *core.App) (s wire.Status, err error) {
	if err = a.Client.Get(ctx, "/2/status", &s); cluster.CodeOf(err) == cluster.CodeNotFound {
		s, err = fetchOldStatus(ctx, a)
	}
	if err == nil && a.GetUnconfirmed() != nil {
		err = errNoMajority
	}
	// The master has no readings while it sends no beacons, or from nodes of 0.4.0.
	isStaleUnexplained := len(s.Findings.SelectCode("stale")) > 0 && len(clocks.SelectFindings(s.Findings)) == 0
	if err == nil && isStaleUnexplained {
		s.Findings = append(a.Client.CompareClocks(ctx), s.Findings...)
	}
	return s, err
}

func chooseStatusExit(level finding.Severity) int {
	switch level {
	case finding.OK, finding.Busy:
		return core.ExitOK
	case finding.Unknown, finding.Warning:
		return core.ExitPending
	}
	return core.ExitFailed
}

// printStatus does not group the findings again: those that a reader cannot tell apart are still
// as many as the headline says.
func printStatus(ctx context.Context, a *core.App, s wire.Status) {
	a.PrintData("%s", s.Headline)
	for _, f := range s.Findings.OmitRepeatedRemedies() {
		a.PrintFindings(ctx, a.Out, finding.List{f})
	}
	if s.Cluster == "" {
		return
	}
	access, verified := "not known", "none; gnt-cluster verify checks more"
	if s.Remaining != nil {
		if access = fmt.Sprint(*s.Remaining); *s.Remaining == 0 {
			access = remaining.FormatSummary(nil, s.NotChecked)
		}
	}
	if !s.Verified.IsZero() {
		verified = output.FormatTime(s.Verified)
	}
	a.PrintData("")
	a.PrintData("Cluster:          %s", s.Cluster)
	a.PrintData("Master:           %s", s.Master)
	a.PrintData("Healthy nodes:    %d of %d", s.Healthy, s.Nodes)
	a.PrintData("Candidates:       %d, including the master", s.Candidates)
	if c := s.Services; c != (grants.ServiceCounts{}) {
		a.PrintData("Services:         %d confirmed, %d unconfirmed, %d stopped, %d failed", c.Confirmed, c.Unconfirmed, c.Stopped, c.Failed)
	}
	a.PrintData("Remaining access: %s", access)
	a.PrintData("Last verify:      %s", verified)
	printReadiness(ctx, a, s.Readiness)
}
