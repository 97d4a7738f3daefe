package people

import (
	"cmp"
	"context"
	"net/url"
	"strconv"
	"strings"

	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// listRootAccess prints who is root on a node according to the newest map. A node with an older map may
// accept other people. So the command exits with ExitPending unless the node is known to enforce the
// newest map.
func listRootAccess(ctx context.Context, a *core.App, node string, format console.Format) error {
	if node == "" {
		return console.UsageErrorf("--node: the name is empty")
	}

	path := "/2/nodes/" + url.PathEscape(node) + "/root-access"
	if err := client.CheckPath(path); err != nil {
		return err
	}

	var got wire.RootAccess
	if err := a.Client.Get(ctx, path, &got); err != nil {
		return err
	}

	e := jobresult.Ending{Verdict: "The list may not hold on " + string(got.Node) + "."}
	if a.AsJSON && format.Fields == "" {
		e.JSON = got
	} else if err := printRootAccess(a, got, format); err != nil {
		return err
	}

	if !got.Current {
		e.Findings = finding.List{{
			Code: "map-unconfirmed", Severity: finding.Unknown, Subjects: finding.AboutNode(got.Node, got.Problem), Text: "not known to enforce the newest map",
		}}
	}
	return a.End(ctx, e)
}

func printRootAccess(a *core.App, got wire.RootAccess, format console.Format) error {
	if err := core.PrintTable(a, newRootTable(format), got.Entries); err != nil {
		return err
	}

	for _, e := range got.Entries {
		if e.Remedy != "" {
			a.PrintResult("If %s is meant to have access: %s", e.Name, e.Remedy)
		}
	}

	if got.Denied != "" {
		a.PrintWarning("Root on %s refuses these people, whatever the map says: %s", got.Node, got.Denied)
	}
	a.PrintNote("Keys in lines that Rolekey did not write are not listed: gnt-cluster admin found")
	return nil
}

func newRootTable(format console.Format) *console.Table[wire.RootEntry] {
	type entry = wire.RootEntry
	t := &console.Table[entry]{Format: format, Columns: []console.Column[entry]{
		{Name: "name", Title: "Name", Value: func(e entry) any { return e.Name }},
		{Name: "kind", Title: "Kind", Value: func(e entry) any { return e.Kind }},
		{Name: "root", Title: "Root", Value: func(e entry) any { return e.Root }},
		{Name: "reason", Title: "Reason", Value: func(e entry) any { return e.Reason }},
		{Name: "selector", Title: "Selector", Value: func(e entry) any { return e.Selector }, Text: func(e entry) string { return cmp.Or(e.Selector, "-") }},
		{Name: "from", Title: "From", Value: func(e entry) any { return append([]string{}, e.From...) }, Text: formatRootOrigins},
		{
			Name: "until", Title: "Until", Value: func(e entry) any { return e.Until },
			Text: func(e entry) string { return console.FormatTimeOr(e.Until, "never") },
		},
		{Name: "detail", Title: "Why", Value: func(e entry) any { return e.Detail }},
	}}

	t.Defaults = []string{"name", "kind", "root", "from", "until", "detail"}
	t.JSONDefaults = t.ListNames()
	return t
}

func formatRootOrigins(e wire.RootEntry) string {
	if e.Kind == wire.RootNode {
		return state.OriginNode + e.Name
	}
	return cmp.Or(strings.Join(e.From, ","), "anywhere")
}

// formatScope returns a person's node selectors as a comma-separated list. For a person without a scope
// it returns "all", or "-" if the person has no SSH keys.
func formatScope(p wire.Person) string {
	if len(p.SSH)+len(p.On) == 0 {
		return "-"
	}
	return cmp.Or(strings.Join(p.On, ","), state.ScopeAll)
}

// formatNodeCount formats the number of nodes to which a person's keys give access.
func formatNodeCount(p wire.Person) string {
	if p.NodeCount == nil {
		return "-"
	}
	text := strconv.Itoa(*p.NodeCount)
	if p.ExcludedCount > 0 {
		text += " (" + strconv.Itoa(p.ExcludedCount) + " excluded)"
	}
	return text
}

// fetchScope fetches the nodes and grants that p's scope currently covers. It returns nil if p has no
// scope.
func fetchScope(ctx context.Context, a *core.App, p wire.Person) (*wire.Scope, error) {
	if len(p.On) == 0 {
		return nil, nil
	}
	scope := new(wire.Scope)
	return scope, a.Client.Get(ctx, buildAdminPath(p.Name)+"/scope", scope)
}

// listScopeItems describes on which nodes a person is root. scope may be nil.
func listScopeItems(p wire.Person, scope *wire.Scope) []console.Item {
	switch {
	case scope == nil && (len(p.SSH) == 0 || p.NodeCount == nil):
		return nil
	case scope == nil:
		return []console.Item{{Key: "Scope", Value: state.ScopeAll}, {Key: "Nodes", Value: *p.NodeCount}}
	}

	nodes, excluded := []string{}, []string{}
	for _, name := range scope.Nodes {
		nodes = append(nodes, string(name))
	}
	for _, n := range scope.Excluded {
		excluded = append(excluded, string(n.Node)+" ("+n.Detail+"); if the access is intended: "+n.Remedy)
	}

	return []console.Item{
		{Key: "Scope", Value: formatScope(p)},
		{Key: "Nodes", Value: scope.NodeCount},
		{Key: "Root on", Value: nodes},
		{Key: "Selected, but excluded", Value: excluded},
		{Key: "Readable grants", Value: scope.Grants},
	}
}
