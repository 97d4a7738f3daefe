package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/spf13/cobra"

	"rolekey/masterd/query"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
	"rolekey/tools/help"
)

// cancelGroups is the number of leading entries in jobGroups that "gnt-job cancel" offers as flags:
// --pending, --queued and --waiting.
const cancelGroups = 3

// NewCancelCommand returns the command "gnt-job cancel".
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

// selectJobsToCancel returns the IDs of the jobs that match filter. Unless force is set, it asks for
// confirmation, and returns an error if the user declines.
func selectJobsToCancel(ctx context.Context, a *core.App, filter *query.Filter, force bool) ([]int64, error) {
	var jobs []wire.JobHead
	if err := a.Client.Get(ctx, "/2/jobs?bulk=1", &jobs); err != nil {
		return nil, err
	}

	var ids []int64
	for _, j := range query.Jobs.Select(jobs, filter) {
		if j.Status != "canceling" { // skip jobs that are already being canceled
			ids = append(ids, j.ID)
		}
	}

	if len(ids) == 0 || force {
		return ids, nil
	}
	return ids, a.RequireConfirmation(console.AdaptPhrase(a.Err, fmt.Sprintf("Cancel %d job(s): %s?", len(ids), joinIDs(ids))))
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
		return &console.ExitError{Code: console.ExitFailed, Text: text}
	}
	a.PrintNote("%s", text)
	return nil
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
