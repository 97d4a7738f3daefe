package nodes

import (
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// NewTokensCommand returns the command "gnt-node tokens".
func NewTokensCommand(a *core.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "tokens",
		Short:   "List and revoke join tokens",
		Args:    core.AtLeastOne,
		Example: "  gnt-node tokens list\n  gnt-node tokens revoke 1f0e6a9c-6f5c-4f6e-9d2b-0b8f5c0d7a11",
	}

	cmd.AddCommand(newListTokensCommand(a), &cobra.Command{
		Use:               "revoke ID",
		Short:             "Revoke a join token",
		Example:           "  gnt-node tokens revoke 1f0e6a9c-6f5c-4f6e-9d2b-0b8f5c0d7a11",
		Args:              core.ExactArgs(1),
		ValidArgsFunction: core.CompleteFromCluster(a, core.FetchJoinTokenIDs),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := cluster.ParseUUID(args[0])
			if err != nil {
				return console.UsageErrorf("%.64q is not the ID of a join token: want a UUID, as gnt-node tokens list shows it", args[0])
			}

			if err := a.Client.Call(cmd.Context(), http.MethodDelete, "/2/admissions/"+id.String(), nil, nil); err != nil {
				return err
			}
			a.PrintNote("Revoked %s", id)
			return nil
		},
	})
	return cmd
}

func newListTokensCommand(a *core.App) *cobra.Command {
	type r = wire.JoinToken
	t := &console.Table[r]{Columns: []console.Column[r]{
		{Name: "id", Title: "ID", Value: func(r r) any { return r.ID }},
		{Name: "name", Title: "Node", Value: func(r r) any { return r.Name }},
		{Name: "state", Title: "State", Value: func(r r) any { return r.State }},
		{Name: "expires", Title: "Expires", Value: func(r r) any { return r.Expires }},
		{Name: "addresses", Title: "From", Value: func(r r) any { return r.Addresses }, Text: func(r r) string { return formatAddresses(r) }},
		{Name: "created", Title: "Created", Value: func(r r) any { return r.Created }},
		{Name: "node", Title: "NodeUUID", Value: func(r r) any { return r.Node }},
		{Name: "actor", Title: "By", Value: func(r r) any { return r.Actor }},
	}}
	t.JSONDefaults = t.ListNames()
	t.Defaults = t.ListNames()[:5]

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "list",
		Short:   "List join tokens that can still be used",
		Example: "  gnt-node tokens list\n  gnt-node tokens list --json",
		Args:    core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			list := []r{}
			if err := a.Client.Get(cmd.Context(), "/2/admissions", &list); err != nil {
				return err
			}
			return core.PrintTable(a, t, list)
		},
	})

	t.AddFlags(cmd)
	return cmd
}

func formatAddresses(r wire.JoinToken) string {
	if len(r.Addresses) == 0 {
		return "anywhere"
	}
	out := make([]string, len(r.Addresses))
	for i, a := range r.Addresses {
		out[i] = a.String()
	}
	return strings.Join(out, ",")
}
