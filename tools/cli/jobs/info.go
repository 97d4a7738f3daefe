package jobs

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/console"
)

// Report is the JSON output of "gnt-job info".
type Report struct {
	ID          int64              `json:"id"`
	Status      string             `json:"status"`
	Summary     []string           `json:"summary"`
	Ops         []json.RawMessage  `json:"ops"`
	Progress    []wire.Progress    `json:"progress"`
	Unreachable []wire.Unreachable `json:"unreachable"`
	Remaining   remaining.List     `json:"remaining"`
	Findings    finding.List       `json:"findings"`
	Error       *string            `json:"error"`
	OpStatus    []string           `json:"opstatus"`
	OpResult    []json.RawMessage  `json:"opresult"`
	Log         []logLine          `json:"log"`
	Received    *time.Time         `json:"received"`
	Start       *time.Time         `json:"start"`
	End         *time.Time         `json:"end"`
	Actor       string             `json:"actor"`
	Person      *string            `json:"person"`
	Reason      *string            `json:"reason"`
	RequestID   string             `json:"request_id"`
}

type logLine struct {
	Time time.Time `json:"time"`
	Text string    `json:"text"`
}

// BuildReport converts a job, as the remote API returns it, to a Report.
func BuildReport(j wire.Job) Report {
	r := Report{
		ID:          j.ID,
		Status:      j.Status,
		Summary:     j.Summary,
		Ops:         j.Ops,
		Progress:    j.Progress,
		Unreachable: j.Unreachable,
		Remaining:   j.Remaining,
		Error:       j.Error,
		OpStatus:    j.OpStatus,
		OpResult:    j.OpResult,
		Log:         []logLine{},
		Actor:       j.Actor,
		Person:      j.Person,
		Reason:      j.Reason,
		RequestID:   j.RequestID,
	}

	job := jobresult.ConvertJob(j)
	r.Findings = job.ListFindings()

	for _, op := range j.OpLog {
		for _, l := range op {
			r.Log = append(r.Log, logLine{l.Time.Time(), l.Text})
		}
	}

	for to, from := range map[**time.Time]*wire.Time{&r.Received: j.ReceivedTS, &r.Start: j.StartTS, &r.End: j.EndTS} {
		if from != nil {
			*to = new(from.Time())
		}
	}

	return r
}

// NewJobInfoCommand returns the command "gnt-job info".
func NewJobInfoCommand(a *core.App) *cobra.Command {
	return a.AddJSONFlag(&cobra.Command{
		Use:     "info ID...",
		Aliases: []string{"show"},
		Short:   "Show the details, log and result of jobs",
		Example: "  gnt-job info 17\n  gnt-job info 17 --json | jq '.unreachable[]'",
		Args:    core.AtLeastOne,
		RunE: func(cmd *cobra.Command, args []string) error {
			var list []Report
			for _, arg := range args {
				var j wire.Job
				if err := getJob(a, cmd, arg, &j); err != nil {
					return err
				}
				list = append(list, BuildReport(j))
			}

			if a.AsJSON && len(list) == 1 {
				return a.PrintJSON(list[0])
			}
			if a.AsJSON {
				return a.PrintJSON(list)
			}

			for _, r := range list {
				console.WriteList(a.Out, [][]console.Item{r.ListItems(a)})
				r.PrintFindings(cmd.Context(), a, "  ")
			}
			if console.IsTerminal(a.Out) {
				a.PrintNote("Add --json for the parameters and results.")
			}
			return nil
		},
	})
}

// getJob fetches the job whose ID is arg into j. It returns an error if there is no such job.
func getJob(a *core.App, cmd *cobra.Command, arg string, j *wire.Job) error {
	id, err := parseJobID(arg)
	if err != nil {
		return err
	}
	if err := a.Client.Get(cmd.Context(), "/2/jobs/"+strconv.FormatInt(id, 10), j); err != nil {
		return err
	}
	if j.Status == "" { // like Ganeti, the API returns an empty status for a missing job
		return noJob(id)
	}
	return nil
}

// ListItems returns the report as items for text output: an overview if the output is a terminal, and
// Ganeti's format otherwise.
func (r Report) ListItems(a *core.App) []console.Item {
	if console.IsTerminal(a.Out) {
		return r.listOverview()
	}

	out := []console.Item{{Key: "Job ID", Value: r.ID}, {Key: "Status", Value: r.Status}, {Key: "Summary", Value: strings.Join(r.Summary, ", ")}}
	for _, t := range []struct {
		name string
		time *time.Time
	}{{"Received", r.Received}, {"Processing start", r.Start}, {"Processing end", r.End}} {
		if t.time != nil {
			out = append(out, console.Item{Key: t.name, Value: console.FormatTime(*t.time)})
		}
	}
	if r.Start != nil && r.End != nil {
		out = append(out, console.Item{Key: "Total processing time", Value: fmt.Sprintf("%.2f seconds", r.End.Sub(*r.Start).Seconds())})
	}

	out = append(out, console.Item{Key: "Submitted by", Value: r.Actor})
	if r.Person != nil {
		out = append(out, console.Item{Key: "Person", Value: *r.Person})
	}
	if r.Reason != nil {
		out = append(out, console.Item{Key: "Reason", Value: *r.Reason})
	}
	out = append(out, console.Item{Key: "Request", Value: r.RequestID})
	if r.Error != nil {
		out = append(out, console.Item{Key: "Error", Value: *r.Error})
	}

	var ops, log []string
	for i, op := range r.Ops {
		ops = append(ops, fmt.Sprintf("%s: %s", r.OpStatus[i], op))
	}
	for _, l := range r.Log {
		log = append(log, console.FormatTime(l.Time)+" "+strings.TrimSpace(l.Text))
	}

	return append(out, []console.Item{
		{Key: "Opcodes", Value: ops}, {Key: "Log", Value: log}, {Key: "Progress", Value: r.listProgress()}, {Key: "Unreachable", Value: r.listUnreachable()},
	}...)
}

func (r Report) listProgress() (lines []string) {
	for _, p := range r.Progress {
		lines = append(lines, console.FormatTime(p.Time)+" "+jobresult.LocalizeTimes(p.Text))
	}
	return lines
}

func (r Report) listUnreachable() (lines []string) {
	for _, f := range r.Findings.SelectCode(jobresult.CodeUnconfirmed) {
		for _, node := range f.Subjects {
			lines = append(lines, node.Name+": "+node.Detail)
		}
	}
	return lines
}

// PrintFindings prints the job's findings in full, without shortening their lists of subjects. It skips
// the findings about nodes that have not confirmed the change, because ListItems already shows those
// nodes.
func (r Report) PrintFindings(ctx context.Context, a *core.App, indent string) {
	list := slices.DeleteFunc(slices.Clone(r.Findings), func(f finding.Finding) bool { return f.Code == jobresult.CodeUnconfirmed })
	if len(list) == 0 {
		return
	}
	title := "Findings: |"
	if console.IsTerminal(a.Out) {
		title = "findings:"
	}
	a.PrintData("%s%s", indent, title)
	for _, line := range jobresult.FormatInFull(list, a.DescribeReader(ctx)) {
		a.PrintData("%s  %s", indent, line)
	}
}
