package nodes

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/masterd/query"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// defaultJSONFields lists the fields that "gnt-node list --json" prints unless -o selects others. Later
// releases may add fields.
var defaultJSONFields = []string{
	"uuid", "name", "role", "address", "master_candidate", "drained", "offline", "master_capable", "vm_capable", "voter", "map_version", "health",
}

// NewListNodesCommand returns the command "gnt-node list".
func NewListNodesCommand(a *core.App) *cobra.Command {
	l := &core.ListOptions[wire.Node]{
		Table:    query.Nodes,
		Object:   defaultJSONFields,
		Defaults: []string{"name", "role", "address", "voter", "map_version"},
	}

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "list [NODE...]",
		Short: "List nodes",
		Example: "  gnt-node list\n  gnt-node list -o +health\n  gnt-node list --no-headers -o name,role\n" +
			"  gnt-node list -F 'role == \"C\" and not fresh' -o +fresh,reachable\n" +
			"  gnt-node list --json | jq -r '.[] | select(.voter) | .name'",
		RunE: func(cmd *cobra.Command, args []string) error {
			if l.Filter == "" && len(args) == 1 && core.IsFilter(args[0]) {
				l.Filter = args[0]
				args = nil
			}

			filter, err := l.ParseFilter()
			if err != nil {
				return err
			}

			nodes, err := fetchMatchingNodes(cmd.Context(), a, args)
			if err != nil {
				return err
			}
			nodes = query.Nodes.Select(nodes, filter)

			if console.IsTerminal(a.Out) {
				l.Readable = map[string]func(wire.Node) string{"map_version": formatMapVersion}
			}
			defer noteUnhealthy(a, nodes)
			return l.PrintRows(a, nodes)
		},
	})

	l.AddFlags(cmd)
	cmd.Flags().Var(&l.Units, "units", "print sizes in MiB, GiB or TiB (m, g, t), or each with the unit that fits (h)")
	return cmd
}

// mostUnhealthy is the maximum number of unhealthy nodes that the message below the node list mentions
// by name.
const mostUnhealthy = 10

// noteUnhealthy prints a message that lists the unhealthy nodes, and warns about locked ones.
func noteUnhealthy(a *core.App, nodes []wire.Node) {
	var names []string
	for _, n := range nodes {
		if n.Health != "" && n.Health != "ok" {
			names = append(names, fmt.Sprintf("%s (%s)", n.Name, n.Health))
		}
	}

	switch {
	case a.AsJSON: // no message needed: the JSON has the field "health"
	case len(nodes) > 1 && !slices.ContainsFunc(nodes, func(n wire.Node) bool { return n.MapVersion > 0 }):
		a.PrintNote("The health of these nodes is not known here. On the master: gnt-node list -o +health")
	case len(names) > 0:
		a.PrintNote("Not healthy: %s. On the master, gnt-cluster verify says what to do.",
			safetext.JoinItems(names, mostUnhealthy, ", "))
	}

	noteLocked(a, nodes)
}

func isPattern(arg string) bool { return strings.ContainsAny(arg, "*?") }

// fetchMatchingNodes returns the named nodes in the given order, or all nodes. If the names
// contain patterns, it returns the matching nodes sorted by name. An unknown name is an
// error; a pattern without a match is not.
func fetchMatchingNodes(ctx context.Context, a *core.App, refs []string) ([]wire.Node, error) {
	var names []string
	var any []*query.Filter
	for _, ref := range refs {
		if !isPattern(ref) {
			names = append(names, ref)
			continue
		}

		f, err := query.Glob("name", strings.ToLower(ref))
		if err != nil {
			return nil, console.UsageErrorf("%.40q: %v", ref, err)
		}
		any = append(any, f)
	}

	if any == nil {
		return a.FetchNodes(ctx, names)
	}

	if names != nil {
		named, err := a.FetchNodes(ctx, names)
		if err != nil {
			return nil, err
		}
		for _, n := range named {
			any = append(any, query.Equal("uuid", n.UUID.String()))
		}
	}

	all, err := a.FetchNodes(ctx, nil)
	if err != nil {
		return nil, err
	}
	return query.Nodes.Select(all, query.Any(any...)), nil
}

// noteLocked prints a warning for each of the nodes that is waiting to be unlocked.
func noteLocked(a *core.App, nodes []wire.Node) {
	for _, n := range nodes {
		if n.Locked {
			a.PrintWarning("%s is locked, so it is no master candidate until somebody unlocks it; %s", n.Name, finding.DescribeUnlock(n.Name))
		}
	}
}

// listOverview returns the short description of a node for a terminal. It begins with the node's
// health, and leaves out details such as keys and digests.
func (r nodeReport) listOverview() []console.Item {
	n, d := r.Node, r.Details
	var s nodeState
	problems := slices.Clone(d.Pending)
	if r.Error != "" || json.Unmarshal(r.State, &s) != nil {
		problems = append(problems, cmp.Or(r.Error, "its answer is not understood"))
	}
	problems = append(problems, s.Problems...)
	for _, key := range s.Foreign {
		problems = append(problems, "key of a former candidate: "+key)
	}
	if s.MasterAddress != nil && s.MasterAddress.Problem != "" {
		problems = append(problems, s.MasterAddress.Problem)
	}

	out := []console.Item{{Key: "Node name", Value: string(n.Name)}, {Key: "health", Value: cmp.Or(string(n.Health), "not known")}}
	if len(problems) > 0 {
		out = append(out, console.Item{Key: "needs attention", Value: problems})
	}
	if d.PendingHostKeys != nil {
		out = append(out, console.Item{Key: "pending ssh host keys", Value: pendingHostKeys(d.PendingHostKeys)})
	}
	if s.SSHAccount != "" {
		out = append(out, console.Item{Key: "ssh account", Value: s.SSHAccount})
	}

	return append(out, []console.Item{
		{Key: "role", Value: r.describeRole()},
		{Key: "addresses", Value: strings.Join(formatAddressList(n.Addresses), ", ")},
		{Key: "tags", Value: cmp.Or(strings.Join(n.Tags, ", "), "none")},
		{Key: "isolation", Value: describeIsolation(d)},
		{Key: "last contact", Value: console.FormatTimeOr(d.LastContact, "none")},
		{Key: "map confirmed", Value: fmt.Sprintf("%s (newest: %d.%d)", formatMapVersion(n), d.HeadEpoch, d.HeadVersion)},
		{Key: "software", Value: cmp.Or(s.Software, "not known")},
		{Key: "certificates", Value: r.listRenewals()},
	}...)
}

func (r nodeReport) describeRole() string {
	text := r.RoleName.String()
	if r.Voter {
		text += ", voter"
	}
	if r.Locked {
		text += ", locked"
	}
	if !r.MasterCapable {
		text += ", not master capable"
	}
	if r.Details.WasScoped {
		text += ", is or was in a scope"
	}
	return text
}

func (r nodeReport) listRenewals() (items []console.Item) {
	for _, c := range r.Details.Certificates {
		items = append(items, console.Item{Key: c.Kind, Value: "renewal due " + console.FormatTime(c.RenewAt)})
	}
	return items
}
