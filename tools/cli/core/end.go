package core

import (
	"context"

	"rolekey/internal/report/finding"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/console"
)

// End prints the result of a command, and any findings about parts of the change that are not yet in
// effect. If there are such parts, it returns an console.ExitError with console.ExitPending.
func (a *App) End(ctx context.Context, e jobresult.Ending) error {
	var reader finding.Reader
	// DescribeReader queries noded, so call it only if there are findings to print.
	if len(e.Findings)+len(e.Job.ListFindings()) > 0 {
		reader = a.DescribeReader(ctx)
	}

	e.Quiet = e.Quiet || a.AsJSON
	e.AsJSON = a.AsJSON && e.JSON != nil
	e.IsTerminal = a.IsInteractive()
	out, err := jobresult.Render(e, reader)

	for _, line := range out.Lines {
		if line.IsNote {
			a.PrintNote("%s", line.Text)
		} else {
			a.PrintWarning("%s", line.Text)
		}
	}

	// Print the JSON last, for the sake of scripts that merge standard output and standard error.
	if a.AsJSON && out.JSON != nil {
		err = a.PrintJSON(out.JSON)
	}

	if err != nil || out.ExitCode == console.ExitOK {
		return err
	}
	return &console.ExitError{Code: out.ExitCode}
}

// EndWithError prints what a job had reported before the command failed, and returns the given error.
func (a *App) EndWithError(ctx context.Context, e jobresult.Ending, cause error) error {
	// Ignore the result of End, because cause determines the exit code.
	_ = a.End(ctx, jobresult.Ending{Job: e.Job, Findings: e.Findings, View: e.View, DryRun: e.DryRun, Failed: true})
	return cause
}
