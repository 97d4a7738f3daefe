package clusterwide

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// NewMapCommand returns the command "gnt-cluster map".
func NewMapCommand(a *core.App) *cobra.Command {
	votes := map[string]string{} // node name to "candidate" or "voter"
	t := newMapTable(votes)

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "map",
		Short: "Show the candidate map, and which nodes have it",
		Example: `  gnt-cluster map
  gnt-cluster map --no-headers -o name,holds
  gnt-cluster map --json | jq -r '.nodes[] | select(.fresh | not) | .name'`,
		Args: core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var m wire.Map
			if err := a.Client.Get(cmd.Context(), "/2/map", &m); err != nil {
				return err
			}

			for _, c := range m.Candidates {
				votes[string(c.Name)] = "candidate"
				if c.Voter {
					votes[string(c.Name)] = "voter"
				}
			}

			switch {
			case a.AsJSON && t.Fields == "":
				return a.PrintJSON(m)
			case t.IsCustom():
				return core.PrintTable(a, t, m.Nodes)
			}
			return printMap(a, m, t)
		},
	})

	t.AddFlags(cmd)
	return cmd
}

func printMap(a *core.App, m wire.Map, t *console.Table[wire.MapNode]) error {
	master := string(m.MasterName)
	if master == "" {
		master = "none"
	}

	console.WriteItems(a.Out, []console.Item{
		{Key: "Cluster", Value: fmt.Sprintf("%s (%s)", m.ClusterName, m.Cluster)},
		{Key: "Map", Value: fmt.Sprintf("version %d.%d, issued %s", m.Epoch, m.Version, console.FormatTime(m.Issued))},
		{Key: "Hash", Value: m.Hash.String()},
		{Key: "Master", Value: master},
		{
			Key: "Lease",
			Value: fmt.Sprintf("%s for RPC (%s afterwards), %s for SSH keys",
				core.FormatSeconds(m.LeaseSeconds), m.Policy, core.FormatSeconds(m.SSHLease)),
		},
		{Key: "SSH reach", Value: string(m.SSHReach)},
		{Key: "Recovery", Value: describeRecovery(m.Recovery)},
	})
	console.WriteItems(a.Out, listFormat4Items(m))

	fmt.Fprintln(a.Out)
	if err := core.PrintTable(a, t, m.Nodes); err != nil {
		return err
	}

	if !slices.ContainsFunc(m.Nodes, func(n wire.MapNode) bool { return n.Version > 0 }) {
		a.PrintNote("Only the master knows which map the nodes have, and this node is not the working master.")
	}
	for _, n := range m.Nodes {
		if n.Problem != "" {
			a.PrintWarning("%s did not answer the master's last call: %s", n.Name, n.Problem)
		}
	}
	return nil
}

// listFormat4Items returns the output lines for the fields that only maps of format version 4 have, or
// nil for an older map.
func listFormat4Items(m wire.Map) []console.Item {
	if m.MinRSABits == 0 {
		return nil
	}
	items := []console.Item{{Key: "Format", Value: "4"}, {Key: "Least RSA bits", Value: m.MinRSABits}}
	if m.Scopes == nil {
		return items
	}
	sets := []string{}
	for _, s := range m.Scopes.Sets {
		sets = append(sets, fmt.Sprintf("nodes: %d, people: %d", s.Nodes, s.People))
	}
	return append(items, console.Item{Key: "Nodes that are or were in a scope", Value: len(m.Scopes.Nodes)}, console.Item{Key: "Scopes", Value: sets})
}

// omitUnconfirmed returns the parameter fact as the value of a cell in a node's table row. It
// returns nil instead if the node's map version is 0, which means that the node has not confirmed
// any map.
func omitUnconfirmed(version uint64, fact any) any {
	if version == 0 {
		return nil
	}
	return fact
}

func describeRecovery(r wire.MapRecovery) string {
	if len(r.Keys) == 0 {
		return "no key; the loss of a majority of the voters is final"
	}
	return fmt.Sprintf("with %d of %d keys", r.Threshold, len(r.Keys))
}

// newMapTable returns the table of nodes for "gnt-cluster map". The parameter votes supplies the
// column InMap: it maps the name of each candidate to "candidate" or "voter".
func newMapTable(votes map[string]string) *console.Table[wire.MapNode] {
	t := &console.Table[wire.MapNode]{Columns: []console.Column[wire.MapNode]{
		{Name: "name", Title: "Node", Value: func(n wire.MapNode) any { return n.Name }},
		{Name: "role", Title: "Role", Value: func(n wire.MapNode) any { return n.Role }},
		{Name: "vote", Title: "InMap", Value: func(n wire.MapNode) any { return cmp.Or(votes[string(n.Name)], "-") }},
		{Name: "holds", Title: "Holds", Value: func(n wire.MapNode) any {
			return omitUnconfirmed(n.Version, fmt.Sprintf("%d.%d %.12s", n.Epoch, n.Version, n.Hash))
		}},
		{Name: "age", Title: "Heard", Value: func(n wire.MapNode) any { return n.AgeSeconds }, Text: func(n wire.MapNode) string {
			if n.AgeSeconds == nil {
				return "?"
			}
			return fmt.Sprintf("%.1fs ago", *n.AgeSeconds)
		}},
		{Name: "fresh", Title: "Fresh", Value: func(n wire.MapNode) any { return omitUnconfirmed(n.Version, n.Fresh) }},
		{Name: "reachable", Title: "Reachable", Value: func(n wire.MapNode) any { return omitUnconfirmed(n.Version, n.Reachable) }},
	}}

	t.Defaults, t.JSONDefaults = t.ListNames(), t.ListNames()
	return t
}
