package core

import (
	"context"
	"io"
	"net/http"

	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/console"
)

// ChangeNode is like RunJob, for a request that may revoke grants from a node. A node deletes a grant's
// files when it loses the grant. If the cluster was recovered from older data, the cluster may have no
// copy of these files. On a terminal, ChangeNode asks for confirmation before such files are deleted.
// Scripts just get the job's warning.
func ChangeNode(ctx context.Context, a *App, s Submission, verb, path string, body any, describe JobDescriber) error {
	_, hasKeyboard := a.In.(*console.Keyboard)
	canAsk := hasKeyboard && a.IsInteractive()
	awaitsChange := !s.DryRun && !s.Submit
	if canAsk && awaitsChange {
		if err := confirmLostFiles(ctx, a, findLostFiles(ctx, a, verb, path, body)); err != nil {
			return err
		}
	}
	s.Plain = true
	return RunJob(ctx, a, s, verb, path, body, describe)
}

func confirmLostFiles(ctx context.Context, a *App, lost finding.List) error {
	if len(lost) == 0 {
		return nil
	}
	for _, line := range jobresult.FormatInFull(lost, a.DescribeReader(ctx)) {
		a.PrintWarning("%s", line)
	}
	return a.RequireConfirmation("Copy what you need from there first. Continue?")
}

// findLostFiles sends the request as a dry run, to find out whether a node would delete granted files
// of which the cluster has no copy. It returns the dry run's warnings about such files. Errors are
// ignored, because they must not stop a revocation. The real request reports them.
func findLostFiles(ctx context.Context, a *App, verb, path string, body any) finding.List {
	var recovery wire.Suspended
	hasUnknownFiles := a.Client.Get(ctx, "/2/suspended", &recovery) == nil && len(recovery.UnknownFiles) > 0
	if !hasUnknownFiles {
		return nil
	}
	var id int64
	if a.Client.Call(ctx, verb, AppendQuery(path, "dry-run=1"), body, &id) != nil {
		return nil
	}
	state, _ := AwaitJob(ctx, a, id, NewFollower(console.NewScreen(io.Discard), id))
	return state.ListFindings().SelectCode(jobresult.CodeLostFiles)
}

// ConfirmLosses asks the user before "gnt-cluster grants confirm" overwrites or deletes files that
// exist only on nodes. It finds these files with a dry run.
func ConfirmLosses(ctx context.Context, a *App, body wire.GrantsConfirm) error {
	var plan wire.GrantsPlan
	body.DryRun = true
	err := a.Client.Call(ctx, http.MethodPost, "/2/grants/confirm", body, &plan)
	if err != nil || len(plan.Losses) == 0 {
		return err
	}
	for _, loss := range plan.Losses {
		a.PrintWarning("WARNING: %s", loss)
	}
	a.PrintWarning("To keep one, copy it from /var/lib/rolekey/grants on the node, " +
		"and give it to gnt-cluster secret set or file set.")
	return a.RequireConfirmation("Overwrite or delete these files? (--yes-do-it does not ask.)")
}
