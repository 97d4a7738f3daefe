package jobs

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rolekey/internal/input/usertext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// NewArchiveCommand returns the command "gnt-job archive".
func NewArchiveCommand(a *core.App) *cobra.Command {
	return a.AddJSONFlag(&cobra.Command{
		Use:     "archive ID...",
		Short:   "Delete finished jobs from the job list",
		Example: "  gnt-job archive 17 18",
		Args:    core.AtLeastOne,
		RunE: func(cmd *cobra.Command, args []string) error {
			ids, err := parseJobIDs(args)
			if err != nil {
				return err
			}

			done, err := archiveJobs(cmd.Context(), a, wire.Archive{IDs: ids})
			if err != nil {
				return err
			}

			for _, id := range done.Active {
				a.PrintNote("Job %d has not finished, so it is kept", id)
			}
			for _, id := range done.Unknown {
				a.PrintNote("Job %d not found", id)
			}

			if len(done.Active)+len(done.Unknown) > 0 {
				return &console.ExitError{Code: console.ExitFailed, Text: ""}
			}
			return nil
		},
	})
}

// archiveJobs removes finished jobs, and prints the result with --json.
func archiveJobs(ctx context.Context, a *core.App, which wire.Archive) (wire.Archived, error) {
	var done wire.Archived
	if err := a.Client.Call(ctx, http.MethodPost, "/2/jobs/archive", which, &done); err != nil {
		return done, err
	}
	if a.AsJSON {
		return done, a.PrintJSON(done)
	}
	return done, nil
}

// NewAutoarchiveCommand returns the command "gnt-job autoarchive".
func NewAutoarchiveCommand(a *core.App) *cobra.Command {
	return a.AddJSONFlag(&cobra.Command{
		Use:     "autoarchive AGE|all",
		Short:   "Delete finished jobs that are older than a given age",
		Example: "  gnt-job autoarchive 2w\n  gnt-job autoarchive all",
		Args:    core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			age, err := parseAge(args[0])
			if err != nil {
				return err
			}

			done, err := archiveJobs(cmd.Context(), a, wire.Archive{AgeSeconds: &age})
			if err == nil && !a.AsJSON {
				fmt.Fprintf(a.Out, "Archived %d jobs\n", len(done.Archived))
			}
			return err
		},
	})
}

// parseAge converts an age to seconds. s is a number of seconds, a duration such as "2w", or "all",
// which means 0.
func parseAge(s string) (int64, error) {
	if s == "all" {
		return 0, nil
	}
	age, err := usertext.ParseDuration(s)
	if strings.Trim(s, "0123456789") == "" {
		age, err = usertext.ParseDuration(s + "s")
	}
	if err != nil || age < 0 || age%time.Second != 0 {
		return 0, console.UsageErrorf("Invalid age '%.20s': want all, or a number with s, m, h, d, w or y, such as 2w", s)
	}
	return int64(age / time.Second), nil
}
