package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rolekey/internal/input/usertext"
	"rolekey/masterd/query"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/help"
	"rolekey/tools/internal/output"
)

// cancelGroups is the number of groups in jobGroups whose jobs can be canceled together.
const cancelGroups = 3

// NewCancelCommand returns the command cancel.
func NewCancelCommand(a *core.App) *cobra.Command {
	var force bool
	groups := make([]bool, cancelGroups)
	cmd := &cobra.Command{
		Use:     "cancel ID... | --pending | --queued | --waiting",
		Short:   "Cancel jobs that have not changed anything yet",
		Example: "  gnt-job cancel 17\n  gnt-job cancel --pending --force",
		RunE: func(cmd *cobra.Command, args []string) error {
			filter := inGroups(groups)
			if (filter == nil) == (len(args) == 0) {
				return core.ExplainMisuse(cmd, args, "Want either the numbers of jobs, or one of --pending, --queued and --waiting")
			}
			ids, err := parseJobIDs(args)
			if filter != nil && err == nil {
				ids, err = selectJobsToCancel(cmd.Context(), a, filter, force)
			}
			if err != nil {
				return err
			}
			return forEachJob(a, ids, func(id int64) error { return CancelJob(cmd.Context(), a, id) })
		},
	}
	for i := range groups {
		cmd.Flags().BoolVar(&groups[i], jobGroups[i].flag, false, "cancel "+jobGroups[i].help)
	}
	cmd.Flags().BoolVarP(&force, "force", "f", false, "do not ask for confirmation")
	help.OfferYes(cmd, &force)
	return cmd
}

// selectJobsToCancel returns the jobs that match a filter, if the user confirms.
func selectJobsToCancel(ctx context.Context, a *core.App, filter *query.Filter, force bool) ([]int64, error) {
	var jobs []wire.JobHead
	if err := a.Client.Get(ctx, "/2/jobs?bulk=1", &jobs); err != nil {
		return nil, err
	}
	var ids []int64
	for _, j := range query.Jobs.Select(jobs, filter) {
		if j.Status != "canceling" { // these are being canceled already
			ids = append(ids, j.ID)
		}
	}
	if len(ids) == 0 || force {
		return ids, nil
	}
	return ids, a.RequireConfirmation(output.AdaptProse(a.Err, fmt.Sprintf("Cancel %d job(s): %s?", len(ids), joinIDs(ids))))
}

// CancelJob asks the master to cancel a job.
func CancelJob(ctx context.Context, a *core.App, id int64) error {
	var answer [2]json.RawMessage
	if err := a.Client.Call(ctx, http.MethodDelete, fmt.Sprintf("/2/jobs/%d", id), nil, &answer); err != nil {
		return err
	}
	var ok bool
	var text string
	if err := errors.Join(json.Unmarshal(answer[0], &ok), json.Unmarshal(answer[1], &text)); err != nil {
		return fmt.Errorf("read the master daemon's answer: %w", err)
	}
	if !ok {
		return &core.ExitError{Code: core.ExitFailed, Text: text}
	}
	a.PrintNote("%s", text)
	return nil
}

// NewArchiveCommand returns the command archive.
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
				return &core.ExitError{Code: core.ExitFailed, Text: ""}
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

// NewAutoarchiveCommand returns the command autoarchive.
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

// parseAge returns the seconds of an age: all, a number of seconds, or a duration.
func parseAge(s string) (int64, error) {
	if s == "all" {
		return 0, nil
	}
	age, err := usertext.ParseDuration(s)
	if strings.Trim(s, "0123456789") == "" {
		age, err = usertext.ParseDuration(s + "s")
	}
	if err != nil || age < 0 || age%time.Second != 0 {
		return 0, core.UsageErrorf("Invalid age '%.20s': want all, or a number with s, m, h, d, w or y, such as 2w", s)
	}
	return int64(age / time.Second), nil
}

func joinIDs(ids []int64) string {
	text := ""
	for i, id := range ids {
		if i > 0 {
			text += ", "
		}
		text += strconv.FormatInt(id, 10)
	}
	return text
}
