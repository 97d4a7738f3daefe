package auditlog

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/internal/report/audit"
	"rolekey/internal/report/auditsearch"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/console"
)

// maxCallerWidth limits the column "Who", so that one long value cannot widen the whole table.
const maxCallerWidth = 48

// eventsCommand holds the options of "gnt-cluster audit".
type eventsCommand struct {
	app             *core.App
	since, until    string
	person, request string
	nodes, events   []string
	limit           int
	table           console.Table[event]
}

// event is a row of the table.
type event struct {
	audit.Line
	caller string
}

// NewCommand returns the command "gnt-cluster audit".
func NewCommand(a *core.App) *cobra.Command {
	c := &eventsCommand{app: a, table: newEventTable()}
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "audit",
		Short: "Show who logged in and who changed what, on all nodes",
		Example: `  gnt-cluster audit
  gnt-cluster audit --event ssh_login --since 7d
  gnt-cluster audit --person bob --since 2027-03-01 --until 2027-03-31
  gnt-cluster audit -o +request
  gnt-cluster audit --request 5f0c9d1be7a24c63`,
		Args: core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return c.run(cmd.Context()) },
	})

	flags := cmd.Flags()
	flags.StringVar(&c.since, "since", "", "begin at `TIME`, such as 2027-03-01 or 7d for seven days ago (default: 24 hours before the end)")
	flags.StringVar(&c.until, "until", "", "end at TIME; a date includes that day (default: now)")
	flags.StringVar(&c.person, "person", "", "show only what `PERSON` did, and what was done to them")
	flags.StringSliceVar(&c.nodes, "node", nil, "read only the logs of NODE (repeatable)")
	flags.StringSliceVar(&c.events, "event", nil, "show only `EVENT`, such as ssh_login or change_committed (repeatable)")
	flags.StringVar(&c.request, "request", "", "show only the events of one `REQUEST`; -o +request shows the IDs")
	flags.IntVar(&c.limit, "limit", auditsearch.DefaultLimit, "show at most the newest N events")
	c.table.AddFlags(cmd)

	// Only commands without subcommands get their completions automatically.
	core.AddCompletion(a, cmd)
	// This cannot fail: the flag exists and has no completion function yet.
	_ = cmd.RegisterFlagCompletionFunc("event", cobra.FixedCompletions(core.ToStrings(listActs()), cobra.ShellCompDirectiveNoFileComp))

	cmd.AddCommand(newAccessCommand(a))
	return cmd
}

func newEventTable() console.Table[event] {
	column := func(name, title string, text func(event) string) console.Column[event] {
		return console.Column[event]{Name: name, Title: title, Text: text}
	}
	return console.Table[event]{
		Defaults: []string{"time", "node", "who", "what"},
		Columns: []console.Column[event]{
			column("time", "Time", func(e event) string { return console.FormatTime(e.Time) }),
			column("node", "Node", func(e event) string { return e.Node }),
			column("who", "Who", func(e event) string { return safetext.CutText(e.caller, maxCallerWidth, "...") }),
			column("what", "What", func(e event) string { return describeEvent(&e.Line) }),
			column("event", "Event", func(e event) string { return string(e.Act) }),
			column("request", "Request", func(e event) string { return cmp.Or(e.RequestID, "-") }),
		},
	}
}

func (c *eventsCommand) run(ctx context.Context) error {
	a := c.app
	p, err := parsePeriod(c.since, c.until, a.Now())
	if err != nil {
		return err
	}
	q, err := c.buildQuery(p)
	if err != nil {
		return err
	}
	columns, err := c.selectColumns()
	if err != nil {
		return err
	}

	var answer wire.AuditEvents
	searchHere := func(m machine) (err error) {
		answer, err = m.searchEvents(ctx, q)
		return err
	}
	if err := fetchAnswer(ctx, a, "/2/audit/events", c.buildParameters(p), &answer, searchHere); err != nil {
		return err
	}

	if !a.AsJSON {
		if err := c.printEvents(ctx, columns, answer.Events, p); err != nil {
			return err
		}
	}
	document := map[string][]wire.AuditLine{"events": append([]wire.AuditLine{}, answer.Events...)}
	return a.End(ctx, jobresult.Ending{JSON: document, Findings: answer.Findings, Verdict: incompleteVerdict})
}

// buildQuery checks the options, and returns them as a query.
func (c *eventsCommand) buildQuery(p period) (auditsearch.Query, error) {
	q := auditsearch.Query{Since: p.since.time, Until: p.until.time, Person: c.person, RequestID: c.request, Limit: c.limit}
	if c.limit < 1 || c.limit > auditsearch.MaxLimit {
		return q, console.UsageErrorf("--limit %d: want a number from 1 to %d", c.limit, auditsearch.MaxLimit)
	}

	for _, name := range c.events {
		act, err := parseAct(name)
		if err != nil {
			return q, err
		}
		q.Acts = append(q.Acts, act)
	}
	return q, q.Check()
}

// buildParameters returns the options as parameters for the remote API.
func (c *eventsCommand) buildParameters(p period) url.Values {
	values := url.Values{"node": c.nodes, "event": c.events}
	values.Set("since", p.since.formatParameter())
	values.Set("until", p.until.formatParameter())
	values.Set("limit", strconv.Itoa(c.limit))
	if c.person != "" {
		values.Set("person", c.person)
	}
	if c.request != "" {
		values.Set("request", c.request)
	}
	return values
}

// selectColumns returns the requested columns. With -o +FIELDS, the column "what" stays last, because
// it is by far the widest.
func (c *eventsCommand) selectColumns() ([]console.Column[event], error) {
	if c.app.AsJSON && c.table.IsCustom() {
		return nil, console.UsageErrorf("--json prints the whole events, so it does not work with -o, --no-headers or --separator")
	}

	columns, err := c.table.SelectColumns(false)
	if last := len(c.table.Defaults) - 1; err == nil && strings.HasPrefix(c.table.Fields, "+") {
		columns = slices.Concat(columns[:last], columns[last+1:], columns[last:last+1])
	}
	return columns, err
}

// printEvents prints the table, and says which period it covers.
func (c *eventsCommand) printEvents(ctx context.Context, columns []console.Column[event], lines []wire.AuditLine, p period) error {
	if len(lines) == 0 {
		c.app.PrintNote("No events match %s. --since sets another start, such as 30d.", p)
		return nil
	}

	rows := make([]event, len(lines))
	for i, line := range lines {
		if err := json.Unmarshal(line, &rows[i].Line); err != nil {
			return fmt.Errorf("read an event: %w", err)
		}
	}

	nodeNames := map[string]string{}
	if slices.ContainsFunc(rows, func(e event) bool { return e.PeerNode != "" }) {
		nodeNames = fetchNodeNames(ctx, c.app)
	}
	for i := range rows {
		rows[i].caller = nameCaller(&rows[i].Line, nodeNames)
	}

	if err := console.WriteRows(c.app.Out, c.table.Format, columns, rows); err != nil {
		return err
	}
	c.app.PrintNote("%d event(s) %s.", len(rows), p)
	return nil
}

// listActs returns all kinds of events, sorted by name.
func listActs() []audit.Act { return slices.Sorted(maps.Keys(actTemplates)) }

// parseAct returns the kind of event that has the given name.
func parseAct(name string) (audit.Act, error) {
	var similar []string
	for _, act := range listActs() {
		if string(act) == name {
			return act, nil
		}
		if len(name) > 2 && strings.Contains(string(act), strings.TrimSuffix(name, "s")) {
			similar = append(similar, string(act))
		}
	}

	if len(similar) == 0 {
		similar = console.FindNearest(name, core.ToStrings(listActs()))
	}
	return "", console.UsageErrorf("--event %.40q: there is no such event%s\nhint: -o +event shows the name of each event in the table",
		name, console.FormatQuestion(similar))
}
