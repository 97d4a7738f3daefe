package cli

import (
	"context"
	"io"
	"strings"

	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/keyboard"
	"rolekey/tools/internal/output"
)

// changeNode is change for a request that may take grants from a node. At a terminal, it asks
// before a node destroys files that a recovery did not know. Scripts get the job's warning.
func (a *app) changeNode(ctx context.Context, s submission, verb, path string, body any) (id int64, state jobState, ok bool, err error) {
	if _, typed := a.openInput().(*keyboard.Reader); typed && a.isInteractive() && !s.dryRun && !s.submit {
		if err := a.confirmLostFiles(a.findLostFiles(ctx, verb, path, body)); err != nil {
			return 0, state, false, err
		}
	}
	return a.runJob(ctx, s, verb, path, body)
}

func (a *app) confirmLostFiles(warnings []string) error {
	if len(warnings) == 0 {
		return nil
	}
	for _, w := range warnings {
		a.printWarning("%s", strings.TrimPrefix(w, " - "))
	}
	return a.requireConfirmation("Copy what you need from there first. Continue?")
}

// findLostFiles returns the warnings of a dry run about lost files. It ignores errors, which must
// not stop a revocation: the real request reports them.
func (a *app) findLostFiles(ctx context.Context, verb, path string, body any) (warnings []string) {
	var recovery wire.Suspended
	var id int64
	if a.client.Get(ctx, "/2/suspended", &recovery) != nil || len(recovery.UnknownFiles) == 0 ||
		a.client.Call(ctx, verb, appendQuery(path, "dry-run=1"), body, &id) != nil {
		return nil
	}
	collect := func(l wire.LogEntry) {
		if strings.HasPrefix(l.Text, opcode.LostFilesMark) {
			warnings = append(warnings, l.Text)
		}
	}
	f := newFollower(output.NewScreen(io.Discard), id)
	f.line = collect
	_, _ = a.awaitJob(ctx, id, f)
	return warnings
}
