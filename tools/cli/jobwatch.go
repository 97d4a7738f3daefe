package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/output"
)

func (a *app) newWatchCommand() *cobra.Command {
	return a.addJSONFlag(&cobra.Command{
		Use:   "watch ID...",
		Short: "Show the progress of jobs until they have finished, and exit with their result",
		Long: `Shows the messages of jobs, one job after the other, until they have finished. On a
terminal, the last line shows the progress and is updated. With --json, each message is
an object in a line of its own, and the last one has the status.`,
		Example: "  gnt-job watch 17\n  gnt-job watch 17 --json | jq -r .text",
		Args:    atLeastOne,
		RunE: func(cmd *cobra.Command, args []string) error {
			ids, err := parseJobIDs(args)
			if err != nil {
				return err
			}
			return a.forEachJob(ids, func(id int64) error {
				if a.asJSON {
					return a.watchJob(cmd.Context(), id, a.followJSON(id))
				}
				s := output.NewScreen(a.out)
				if len(ids) > 1 {
					s.PrintLine(fmt.Sprintf("Job %d:", id))
				}
				defer s.ClearStatus()
				return a.watchJob(cmd.Context(), id, newFollower(s, id))
			})
		},
	})
}

// watchJob follows a job to its end, and returns its result.
func (a *app) watchJob(ctx context.Context, id int64, f follower) error {
	state, err := a.awaitKnown(ctx, id, f)
	if err != nil {
		return err
	}
	return a.reportEnd(id, state)
}

// awaitKnown is await for a job that may not exist.
func (a *app) awaitKnown(ctx context.Context, id int64, f follower) (jobState, error) {
	state, err := a.awaitJob(ctx, id, f)
	if errors.Is(err, &cluster.Error{Code: cluster.CodeNotFound}) {
		return state, noJob(id)
	}
	return state, err
}

// forEachJob calls do for several jobs. It prints errors and continues. At the end it returns
// the exit code of the first error other than "pending".
func (a *app) forEachJob(ids []int64, do func(id int64) error) error {
	if len(ids) == 1 {
		return do(ids[0])
	}
	code := ExitOK
	for _, id := range ids {
		err := do(id)
		if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		if err == nil {
			continue
		}
		printError(a.err, err)
		if code == ExitOK || code == ExitPending {
			code = findExitCode(err)
		}
	}
	if code == ExitOK {
		return nil
	}
	return &exitError{code, ""}
}

func (a *app) newWaitCommand() *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "wait ID...",
		Short: "Wait until jobs have finished, silently",
		Long: `Waits until all of the jobs have finished. Prints nothing, except why it cannot wait. The
exit code is 0 if all succeeded, 1 if one failed or was canceled, and 3 if a change is
not yet in force on all nodes, or a removed person had access left when the job finished.`,
		Example: "  gnt-job wait 17\n  gnt-job wait --timeout 5m 17 18",
		Args:    atLeastOne,
		RunE: func(cmd *cobra.Command, args []string) error {
			ids, err := parseJobIDs(args)
			if err != nil {
				return err
			}
			ctx := cmd.Context()
			if timeout < 0 {
				return usageErrorf("--timeout %s: want a time of 0 or more, such as 30s or 5m", timeout)
			}
			if timeout > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, timeout)
				defer cancel()
			}
			err = a.forEachJob(ids, func(id int64) error { return a.waitSilently(ctx, id) })
			if errors.Is(err, context.DeadlineExceeded) {
				return &exitError{ExitFailed, fmt.Sprintf("Not all jobs have finished within %s", timeout)}
			}
			return err
		},
	}
	cmd.Flags().Var(durationValue{&timeout}, "timeout", "wait no longer than this, such as 30s or 5m; 0: without limit")
	return cmd
}

// waitSilently waits until a job has finished. It does not report whether the job failed.
func (a *app) waitSilently(ctx context.Context, id int64) error {
	silent := follower{line: func(wire.LogEntry) {}, progress: func(wire.Progress) {}}
	state, err := a.awaitKnown(ctx, id, silent)
	switch {
	case err != nil:
		return err
	case state.status != "success":
		return &exitError{ExitFailed, ""}
	}
	return a.reportPending(state)
}
