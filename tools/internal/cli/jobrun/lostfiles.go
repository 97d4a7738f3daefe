package jobrun

import (
	"context"
	"io"
	"strings"

	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/keyboard"
	"rolekey/tools/internal/output"
)

// ChangeNode is change for a request that may take grants from a node. At a terminal, it asks
// before a node destroys files that a recovery did not know. Scripts get the job's warning.
func ChangeNode(ctx context.Context, a *core.App, s Submission, verb, path string, body any) (id int64, state State, ok bool, err error) {
	if _, typed := a.OpenInput().(*keyboard.Reader); typed && a.IsInteractive() && !s.DryRun && !s.Submit {
		if err := confirmLostFiles(a, findLostFiles(ctx, a, verb, path, body)); err != nil {
			return 0, state, false, err
		}
	}
	return RunJob(ctx, a, s, verb, path, body)
}

func confirmLostFiles(a *core.App, warnings []string) error {
	if len(warnings) == 0 {
		return nil
	}
	for _, w := range warnings {
		a.PrintWarning("%s", strings.TrimPrefix(w, " - "))
	}
	return a.RequireConfirmation("Copy what you need from there first. Continue?")
}

// findLostFiles returns the warnings of a dry run about lost files. It ignores errors, which must
// not stop a revocation: the real request reports them.
func findLostFiles(ctx context.Context, a *core.App, verb, path string, body any) (warnings []string) {
	var recovery wire.Suspended
	var id int64
	if a.Client.Get(ctx, "/2/suspended", &recovery) != nil || len(recovery.UnknownFiles) == 0 ||
		a.Client.Call(ctx, verb, AppendQuery(path, "dry-run=1"), body, &id) != nil {
		return nil
	}
	collect := func(l wire.LogEntry) {
		if strings.HasPrefix(l.Text, opcode.LostFilesMark) {
			warnings = append(warnings, l.Text)
		}
	}
	f := NewFollower(output.NewScreen(io.Discard), id)
	f.Line = collect
	_, _ = AwaitJob(ctx, a, id, f)
	return warnings
}
