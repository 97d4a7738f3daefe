package inspect

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"rolekey/internal/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/jobrun"
	"rolekey/tools/internal/output"
)

// remedyMark begins the line with the remedy for the finding before it.
const remedyMark = "    remedy: "

// VerifyRow is an error or a warning that verify reported.
type VerifyRow struct {
	Level  string `json:"level"` // ERROR or WARNING
	Code   string `json:"code"`
	Object string `json:"object"` // such as node
	Name   string `json:"name"`
	Text   string `json:"text"`
	Remedy string `json:"remedy"` // what to do
}

// VerifyReport is the JSON of gnt-cluster verify.
type VerifyReport struct {
	Job      int64       `json:"job"`
	OK       bool        `json:"ok"`
	Errors   []VerifyRow `json:"errors"`
	Warnings []VerifyRow `json:"warnings"`
	Lines    []string    `json:"lines"`
	Repaired []VerifyRow `json:"repaired"`
	// Remaining is the list of remaining access; null if the master's release has none.
	Remaining remaining.List `json:"remaining"`

	last      *VerifyRow // the last finding, whose remedy may follow
	inSummary bool
	Summary   []string `json:"summary"` // the summary of the report
}

var (
	findingLine  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s*- (ERROR|WARNING):`) })
	quietLine    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s*- (ERROR|WARNING|REPAIRED):`) })
	repairedLine = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^\s*- REPAIRED:([A-Z0-9_-]+):([^:]*):([^:]*):(.*)$`)
	})
	parseable = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^\s*- (ERROR|WARNING):([A-Z0-9_-]+):([^:]*):([^:]*):(.*)$`)
	})
)

// summaryTitle is the title of the last section.
const summaryTitle = "* Summary"

// trackSummary reports whether a line belongs to the summary.
func (r *VerifyReport) trackSummary(text string) bool {
	if strings.HasPrefix(text, "* ") {
		r.inSummary = text == summaryTitle
	}
	return r.inSummary
}

func (r *VerifyReport) addLine(text string) {
	r.Lines = append(r.Lines, text)
	if r.trackSummary(text) && text != summaryTitle {
		r.Summary = append(r.Summary, strings.TrimSpace(text))
	}
	if remedy, ok := strings.CutPrefix(text, remedyMark); ok {
		if r.last != nil {
			r.last.Remedy = remedy
		}
		return
	}
	if m := repairedLine().FindStringSubmatch(text); m != nil {
		r.Repaired = append(r.Repaired, VerifyRow{Level: "REPAIRED", Code: m[1], Object: m[2], Name: m[3], Text: m[4]})
		return
	}
	level := findingLine().FindStringSubmatch(text)
	if level == nil {
		return
	}
	f := VerifyRow{Level: level[1], Text: strings.TrimSpace(text)}
	if m := parseable().FindStringSubmatch(text); m != nil {
		f = VerifyRow{m[1], m[2], m[3], m[4], strings.TrimSpace(m[5]), ""}
	}
	if f.Level == "ERROR" {
		r.Errors = append(r.Errors, f)
		r.last = &r.Errors[len(r.Errors)-1]
	} else {
		r.Warnings = append(r.Warnings, f)
		r.last = &r.Warnings[len(r.Warnings)-1]
	}
}

// hasVerifyErrors reports whether the result of verify contains errors.
func hasVerifyErrors(j *jobrun.State) bool {
	for _, r := range j.Result {
		var ok bool
		if json.Unmarshal(r, &ok) == nil && !ok {
			return true
		}
	}
	return false
}

// NewVerifyCommand returns the command verify.
func NewVerifyCommand(a *core.App) *cobra.Command {
	var body wire.Verify
	var quiet bool
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "verify",
		Short: "Check the whole cluster",
		Long: `Compares maps, certificates, keys and files on all nodes. One candidate logs in to each
node by SSH; the next run uses another candidate. The command also checks that nodes
reject unauthorized access. The last lines summarize the result and say what to do. Exit code 1 means
that an error was found.`,
		Example: "  gnt-cluster verify\n  gnt-cluster verify --quiet    # from cron: prints nothing if all is well\n  gnt-cluster verify --error-codes -I ENODETIME\n  gnt-cluster verify --json | jq '.errors[]'",
		Args:    core.ExactArgs(0),
		RunE:    func(cmd *cobra.Command, _ []string) error { return verifyCluster(a, cmd, body, quiet) },
	})
	f := cmd.Flags()
	f.BoolVar(&body.ErrorCodes, "error-codes", false, "print errors in a format for programs")
	f.StringArrayVarP(&body.IgnoreErrors, "ignore-errors", "I", []string{}, "report errors of this code as warnings (repeatable)")
	f.BoolVar(&body.Repair, "repair", false, "repair what can be repaired safely, and say what to do about the rest")
	f.BoolVar(&body.DryRun, "dry-run", false, "with --repair: only say what the command would repair")
	f.BoolVarP(&body.Verbose, "verbose", "v", false, "name each node that is checked")
	f.BoolVar(&body.AllPairs, "all-pairs", false, "let every candidate log in to every node, and let every regular node attempt unauthorized access to all others")
	f.BoolVarP(&quiet, "quiet", "q", false, "print errors and warnings only, and nothing if there are none")
	cmd.MarkFlagsMutuallyExclusive("quiet", "verbose")
	return cmd
}

func verifyCluster(a *core.App, cmd *cobra.Command, body wire.Verify, quiet bool) error {
	for _, code := range body.IgnoreErrors {
		if !slices.Contains(wire.VerifyCodes, code) {
			return &core.ExitError{Code: core.ExitFailed, Text: fmt.Sprintf("option -I: invalid choice: '%s' (choose from %s)", code, strings.Join(wire.VerifyCodes, ", "))}
		}
	}
	refreshGanetiReport(cmd.Context(), a)
	body.ErrorCodes, body.Remedies = body.ErrorCodes || a.AsJSON, a.AsJSON
	r := VerifyReport{Errors: []VerifyRow{}, Warnings: []VerifyRow{}, Repaired: []VerifyRow{}, Lines: []string{}, Summary: []string{}}
	if err := a.Client.Call(cmd.Context(), http.MethodPost, "/2/verify", body, &r.Job); err != nil {
		return err
	}
	if !quiet && a.IsInteractive() { // held back, these lines would follow the summary
		a.PrintNote("Submitted jobs %d\nWaiting for job %d ...", r.Job, r.Job)
	}
	now := output.NewScreen(a.Notes)
	state, err := jobrun.AwaitJob(cmd.Context(), a, r.Job, jobrun.Follower{
		Line: func(l wire.LogEntry) {
			now.ClearStatus()
			r.addLine(l.Text)
			printVerifyLine(a, &r, l, quiet)
		},
		Progress: func(wire.Progress) {},
		Update:   jobrun.NewFollower(now, r.Job).Update,
	})
	if err != nil {
		return err
	}
	if err := state.DecodeError(r.Job); err != nil {
		return err
	}
	r.OK, r.Remaining = !hasVerifyErrors(&state), state.Remaining
	if !body.Repair {
		r.OK = r.OK && len(r.Errors) == 0
	}
	if a.AsJSON {
		if err := a.PrintJSON(r); err != nil {
			return err
		}
	}
	if !r.OK && quiet {
		return &core.ExitError{Code: core.ExitFailed, Text: ""}
	}
	if !r.OK {
		return &core.ExitError{Code: core.ExitFailed, Text: "1 job(s) failed while verifying the cluster."}
	}
	return nil
}

// printVerifyLine prints a line of the report. The summary at the end has no times, so that it
// is easy to read.
func printVerifyLine(a *core.App, r *VerifyReport, l wire.LogEntry, quiet bool) {
	switch {
	case a.AsJSON:
	case quiet:
		if quietLine().MatchString(l.Text) {
			fmt.Fprintln(a.Out, output.EscapeBlock(strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(l.Text), "-"))))
		}
	case l.Text == summaryTitle:
		fmt.Fprintln(a.Out)
	case r.inSummary:
		fmt.Fprintln(a.Out, output.EscapeBlock(strings.TrimSpace(l.Text)))
	default:
		fmt.Fprintf(a.Out, "%s %s\n", jobrun.FormatLogTime(l.Time), output.EscapeBlock(l.Text))
	}
}
