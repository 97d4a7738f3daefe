package clusterwide

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/report/textform"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/host"
	"rolekey/tools/ganeti/rolesync"
	"rolekey/tools/ganeti/status"
)

// VerifyRow is one error, warning or repair, in the machine-readable format of "gnt-cluster verify
// --error-codes".
type VerifyRow = textform.VerifyRow

// VerifyReport is the JSON output of "gnt-cluster verify".
type VerifyReport struct {
	Job      int64       `json:"job"`
	OK       bool        `json:"ok"`
	Errors   []VerifyRow `json:"errors"`
	Warnings []VerifyRow `json:"warnings"`
	Lines    []string    `json:"lines"`
	Repaired []VerifyRow `json:"repaired"`
	// Remaining lists the revoked access that may still work. It is null if the master's release does
	// not track that.
	Remaining remaining.List `json:"remaining"`
	Summary   []string       `json:"summary"`
	Findings  finding.List   `json:"findings"` // grouped so that each cause appears once

	log    textform.VerifyLog
	result finding.List // the finding that holds verify's summary line, if any
}

// addOutcome completes the report after the job j has finished. repaired is true with --repair.
//
// The fields Errors, Warnings and Repaired are copied from the job's log, which also lists problems
// that a repair has since fixed. The log therefore affects r.OK only if the job has stored no findings.
func (r *VerifyReport) addOutcome(j *core.JobState, repaired bool) {
	found := j.Findings
	if found == nil {
		found = textform.ParseVerifyLog(r.Lines)
	}

	r.result = found.SelectCode(textform.CodeVerifySummary)
	if len(r.result) == 0 {
		// The stored findings were truncated and lack the summary, so take it from the log.
		r.result = textform.ParseVerifyLog(r.Lines).SelectCode(textform.CodeVerifySummary)
	}

	r.Findings = slices.DeleteFunc(found.GroupByCause(), func(f finding.Finding) bool { return f.Code == textform.CodeVerifySummary })
	hasErrors, _ := j.ReadVerifyResult()
	r.OK = !hasErrors && (repaired || found.FindWorst() != finding.Error)
	r.Errors = r.selectRows(textform.VerifyError)
	r.Warnings = r.selectRows(textform.VerifyWarning)
	r.Repaired = r.selectRows(textform.VerifyRepaired)
	r.Remaining = j.Remaining
	r.Summary = append([]string{}, r.log.Summary...)
}

func (r *VerifyReport) selectRows(level string) []VerifyRow {
	return slices.DeleteFunc(append([]VerifyRow{}, r.log.Rows...), func(row VerifyRow) bool { return row.Level != level })
}

// NewVerifyCommand returns the command "gnt-cluster verify".
func NewVerifyCommand(a *core.App) *cobra.Command {
	var body wire.Verify
	var quiet bool

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "verify",
		Short: "Check every node in depth and report what is wrong",
		Example: "  gnt-cluster verify\n  gnt-cluster verify --quiet    # from cron: prints only errors and warnings\n" +
			"  gnt-cluster verify --error-codes -I ENODETIME\n  gnt-cluster verify --json | jq '.errors[]'",
		Args: core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return verifyCluster(a, cmd, body, quiet) },
	})

	f := cmd.Flags()
	f.BoolVar(&body.ErrorCodes, "error-codes", false, "print errors in a machine-readable format")
	f.StringArrayVarP(&body.IgnoreErrors, "ignore-errors", "I", []string{}, "report errors of this code as warnings (repeatable)")
	// This cannot fail: the flag has no completion function yet.
	_ = cmd.RegisterFlagCompletionFunc("ignore-errors", cobra.FixedCompletions(wire.VerifyCodes, cobra.ShellCompDirectiveNoFileComp))
	f.BoolVar(&body.Repair, "repair", false, "repair what can be repaired safely, and say what to do about the rest")
	f.BoolVar(&body.DryRun, "dry-run", false, "with --repair: show what would be repaired, but change nothing")
	f.BoolVarP(&body.Verbose, "verbose", "v", false, "list each node that is checked, and print every finding with its remedy")
	f.BoolVar(&body.AllPairs, "all-pairs", false, "test every pair of nodes: master candidates must be able to log in, and regular nodes must be refused")
	f.BoolVar(&body.FailingLogins, "failing-logins", false, "also try SSH logins between nodes that must fail; sshguard and fail2ban may block nodes for them")
	f.BoolVarP(&quiet, "quiet", "q", false, "print errors and warnings only, without notices of what was not checked")
	cmd.MarkFlagsMutuallyExclusive("quiet", "verbose")
	return cmd
}

func verifyCluster(a *core.App, cmd *cobra.Command, body wire.Verify, quiet bool) error {
	for _, code := range body.IgnoreErrors {
		if !slices.Contains(wire.VerifyCodes, code) {
			return &console.ExitError{
				Code: console.ExitFailed,
				Text: fmt.Sprintf("option -I: invalid choice: '%s' (choose from %s)", code, strings.Join(wire.VerifyCodes, ", ")),
			}
		}
	}

	refreshGanetiReport(cmd.Context(), a)
	body.ErrorCodes = body.ErrorCodes || a.AsJSON
	body.Remedies = a.AsJSON
	r := VerifyReport{Lines: []string{}}
	if err := a.Client.Call(cmd.Context(), http.MethodPost, "/2/verify", body, &r.Job); err != nil {
		printClocks(cmd.Context(), a, err)
		return err
	}

	brief := console.IsTerminal(a.Out) && !quiet && !body.Verbose && !body.ErrorCodes
	// In brief mode, the log lines are collected in this buffer. They are printed only after an error,
	// or if the job stores no findings.
	var held strings.Builder
	var lines io.Writer = &held
	if !brief {
		lines = a.Out
	}

	// Print this message only on a terminal. Elsewhere PrintNote would buffer it, and it would appear
	// after the summary.
	if !quiet && !brief && a.IsInteractive() {
		a.PrintNote("Submitted jobs %d\nWaiting for job %d ...", r.Job, r.Job)
	}

	now := console.NewScreen(a.Notes)
	state, err := core.AwaitJob(cmd.Context(), a, r.Job, core.JobFollower{
		Line: func(l wire.LogEntry) {
			now.ClearStatus()
			r.Lines = append(r.Lines, l.Text)
			if isRow := r.log.AddLine(l.Text); !a.AsJSON && (isRow || !quiet) {
				fmt.Fprintln(lines, console.AdaptProse(a.Out, console.EscapeBlock(r.formatLine(l, quiet))))
			}
		},
		Progress: func(wire.Progress) {},
		Update:   core.NewFollower(now, r.Job).Update,
	})

	if err == nil {
		err = state.DecodeError(r.Job)
	}
	if err != nil || state.Findings == nil {
		fmt.Fprint(a.Out, held.String())
		brief = false
	}

	if err != nil {
		printClocks(cmd.Context(), a, err)
		return err
	}

	r.addOutcome(&state, body.Repair)
	return r.printOutcome(cmd.Context(), a, brief, quiet)
}

// printClocks prints any differences between the nodes' clocks if err means that no master was
// available to run the job. The clocks may be the reason why there is no master, and comparing the
// clocks is the only check that works without a master.
func printClocks(ctx context.Context, a *core.App, err error) {
	if _, lacksMaster := missingStatus[cluster.CodeOf(err)]; lacksMaster {
		a.PrintFindings(ctx, a.Notes, a.Client.CompareClocks(ctx))
	}
}

// printOutcome prints the final output of verify: the JSON report, or, if brief is true, the summary
// and findings that replace the log. If the verification has failed, it returns an error that carries
// the exit code.
func (r *VerifyReport) printOutcome(ctx context.Context, a *core.App, brief, quiet bool) error {
	if brief {
		paragraphs := r.Findings.ListParagraphs()
		for _, f := range r.result {
			fmt.Fprintln(a.Out, finding.RecountErrors(f.Summarize()+".", r.Findings, paragraphs))
		}
		printParagraphs(ctx, a, paragraphs)
	}

	if a.AsJSON {
		if err := a.PrintJSON(r); err != nil {
			return err
		}
	}

	switch {
	case r.OK:
		return nil
	case brief || quiet:
		return &console.ExitError{Code: console.ExitFailed}
	}
	return &console.ExitError{Code: console.ExitFailed, Text: "1 job(s) failed while verifying the cluster."}
}

// formatLine formats l, the line most recently added to r.log. Lines of the final summary get no
// timestamp, so that the summary is easy to read.
func (r *VerifyReport) formatLine(l wire.LogEntry, quiet bool) string {
	switch {
	case quiet:
		return strings.TrimLeft(strings.TrimSpace(l.Text), "- ")
	case r.log.IsAtSummaryTitle():
		return ""
	case r.log.InSummary:
		return strings.TrimSpace(l.Text)
	}
	return core.FormatLogTime(l.Time) + " " + l.Text
}

// refreshGanetiReport updates the stored comparison between this cluster and the Ganeti cluster on the
// same machines, so that verify shows the current state. If the update is impossible, verify shows the
// last report stored by the periodic timer, and says if that report is old.
func refreshGanetiReport(ctx context.Context, a *core.App) {
	if !canInspectGaneti(ctx, a) {
		return
	}
	defer a.ShowWait("the nodes of Ganeti")()
	opts := host.SSHOptions{Layout: a.Client.Layout}
	// An empty configuration is enough to reach the master, because this node is the master.
	c := rolesync.Dial(ganeti.Config{}, opts, rolesync.AsSync)
	defer c.Close()
	if _, err := status.Refresh(ctx, c, opts); err != nil && ctx.Err() == nil {
		a.PrintWarning("WARNING: The findings about Ganeti are those of the last stored report, because there is no new one: %s", rolesync.Describe(err))
	}
}

// canInspectGaneti reports whether three conditions hold: the cluster runs beside Ganeti, the command
// runs directly on the master, and the command has network access.
func canInspectGaneti(ctx context.Context, a *core.App) bool {
	if a.Client.IsRemote() || a.Client.FollowsMaster() {
		return false
	}
	if _, _, err := host.NewLocal(a.Client.Layout).ReadNames(); err != nil || !status.HasNetwork() {
		return false
	}
	var i wire.Info
	return a.Client.GetOnce(ctx, "/2/info", &i) == nil && i.Rolekey.Ready && i.Rolekey.Ganeti != ""
}
