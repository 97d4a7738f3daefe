package jobs

import (
	"strconv"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/masterd/query"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// jobGroups lists the flags that select jobs by status, such as --pending, with the statuses that each
// flag covers. The flags are modeled on Ganeti's.
var jobGroups = []struct {
	flag     string
	statuses []string
	help     string
}{
	{"pending", []string{"queued", "waiting", "canceling"}, "the jobs that have not begun, or are being canceled"},
	{"queued", []string{"queued"}, "the jobs that are queued"},
	{"waiting", []string{"waiting"}, "the jobs that wait for something"},
	{"running", []string{"running"}, "the jobs that are running"},
	{"error", []string{"error"}, "the jobs that have failed"},
	{"finished", []string{"success", "error", "canceled"}, "the jobs that have finished"},
}

// NewListJobsCommand returns the command "gnt-job list".
func NewListJobsCommand(a *core.App) *cobra.Command {
	l := &core.ListOptions[wire.JobHead]{Table: query.Jobs, Defaults: []string{"id", "status", "summary"}, Overview: listOverviewColumns()}
	for _, f := range query.Jobs.Fields {
		l.Object = append(l.Object, f.Name)
	}

	groups := make([]bool, len(jobGroups))
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "list [ID...]",
		Short: "List jobs",
		Example: "  gnt-job list\n  gnt-job list --running --pending\n  gnt-job list -o +received_ts,end_ts\n" +
			"  gnt-job list -F 'summary =~ m/node3/ and end_ts > \"2026-11-22T00:00:00Z\"'",
		RunE: func(cmd *cobra.Command, args []string) error {
			if l.Filter == "" && len(args) == 1 && core.IsFilter(args[0]) {
				l.Filter = args[0]
				args = nil
			}

			filter, err := l.ParseFilter()
			if err != nil {
				return err
			}
			filter = query.All(filter, inGroups(groups))

			jobs := []wire.JobHead{}
			ids, err := parseJobIDs(args)
			if err == nil {
				err = a.Client.Get(cmd.Context(), "/2/jobs?bulk=1", &jobs)
			}
			if err == nil && len(ids) > 0 {
				jobs, err = pickJobs(jobs, ids)
			}
			if err != nil {
				return err
			}

			return l.PrintRows(a, query.Jobs.Select(jobs, filter))
		},
	})

	l.AddFlags(cmd)
	for i, g := range jobGroups {
		cmd.Flags().BoolVar(&groups[i], g.flag, false, "list "+g.help)
	}
	return cmd
}

// inGroups returns a filter that matches the statuses of each jobGroups[i] for which asked[i] is true.
// It returns nil if no group is selected.
func inGroups(asked []bool) *query.Filter {
	var any []*query.Filter
	for i, ok := range asked {
		if !ok {
			continue
		}
		for _, status := range jobGroups[i].statuses {
			any = append(any, query.Equal("status", status))
		}
	}
	return query.Any(any...)
}

// pickJobs returns the jobs with the given IDs, or an error if one of them does not exist.
func pickJobs(jobs []wire.JobHead, ids []int64) ([]wire.JobHead, error) {
	byID := map[int64]wire.JobHead{}
	for _, j := range jobs {
		byID[j.ID] = j
	}

	picked := make([]wire.JobHead, len(ids))
	for i, id := range ids {
		j, ok := byID[id]
		if !ok {
			return nil, noJob(id)
		}
		picked[i] = j
	}
	return picked, nil
}

func noJob(id int64) error { return cluster.Errorf(cluster.CodeNotFound, "Job %d not found", id) }

func parseJobID(arg string) (int64, error) {
	id, err := strconv.ParseInt(arg, 10, 64)
	if err != nil || id <= 0 || id >= 1e18 {
		return 0, console.UsageErrorf("Invalid job ID '%.20s': want a positive number", arg)
	}
	return id, nil
}

func parseJobIDs(args []string) ([]int64, error) {
	ids := make([]int64, len(args))
	for i, arg := range args {
		id, err := parseJobID(arg)
		if err != nil {
			return nil, err
		}
		ids[i] = id
	}
	return ids, nil
}
