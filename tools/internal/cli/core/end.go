package core

import (
	"context"

	"rolekey/internal/finding"
	"rolekey/tools/internal/jobend"
)

// End prints the result of a command and what it leaves open. If something is open, it returns the
// error for ExitPending.
func (a *App) End(ctx context.Context, e jobend.Ending) error {
	var reader finding.Reader
	if len(e.Findings)+len(e.Job.ListFindings()) > 0 { // otherwise noded need not be asked
		reader = a.DescribeReader(ctx)
	}
	e.Quiet = e.Quiet || a.AsJSON
	e.AsJSON = a.AsJSON && e.JSON != nil
	e.IsTerminal = a.IsInteractive()
	out, err := jobend.Render(e, reader)
	for _, line := range out.Lines {
		if line.IsNote {
			a.PrintNote("%s", line.Text)
		} else {
			a.PrintWarning("%s", line.Text)
		}
	}
	if a.AsJSON && out.JSON != nil { // last, for scripts that join both streams
		err = a.PrintJSON(out.JSON)
	}
	if err != nil || out.ExitCode == ExitOK {
		return err
	}
	return &ExitError{Code: out.ExitCode}
}

// EndWithError prints what a job has reported before the command failed, and returns the cause.
func (a *App) EndWithError(ctx context.Context, e jobend.Ending, cause error) error {
	_ = a.End(ctx, jobend.Ending{Job: e.Job, Findings: e.Findings, View: e.View, DryRun: e.DryRun, Failed: true}) // the cause sets the exit code
	return cause
}
