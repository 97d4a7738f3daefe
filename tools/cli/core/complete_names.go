package core

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/internal/grants"
	"rolekey/masterd/rapi/wire"
)

// FetchNodeNames returns the node names as shell completions, each with the node's role as its
// description.
func FetchNodeNames(ctx context.Context, a *App) (names []string) {
	nodes, _ := a.FetchNodes(ctx, nil)
	for _, n := range nodes {
		names = append(names, string(n.Name)+"\t"+n.RoleName.String())
	}
	return names
}

// FetchAdminNames returns the names of the administrators as shell completions.
func FetchAdminNames(ctx context.Context, a *App) (names []string) {
	var list []wire.Person
	_ = a.Client.Get(ctx, "/2/administrators", &list) // on error, offer no completions
	for _, d := range list {
		names = append(names, d.Name)
	}
	return names
}

// FetchUserNames returns the names of the remote API's users as shell completions.
func FetchUserNames(ctx context.Context, a *App) (names []string) {
	var list []wire.User
	_ = a.Client.Get(ctx, "/2/users", &list) // on error, offer no completions
	for _, u := range list {
		names = append(names, u.Name+"\t"+string(u.Permission))
	}
	return names
}

func fetchJobNumbers(ctx context.Context, a *App) (ids []string) {
	var jobs []wire.JobHead
	_ = a.Client.Get(ctx, "/2/jobs?bulk=1", &jobs) // on error, offer no completions
	for _, j := range jobs {
		ids = append(ids, strconv.FormatInt(j.ID, 10)+"\t"+j.Status+" "+strings.Join(j.Summary, ", "))
	}
	return ids
}

// FetchJoinTokenIDs returns the IDs of the usable join tokens as shell completions, each with the
// node's name as its description.
func FetchJoinTokenIDs(ctx context.Context, a *App) (ids []string) {
	var list []wire.JoinToken
	_ = a.Client.Get(ctx, "/2/admissions", &list) // on error, offer no completions
	for _, s := range list {
		ids = append(ids, s.ID.String()+"\t"+string(s.Name))
	}
	return ids
}

func fetchTags(ctx context.Context, a *App) (tags []string) {
	_ = a.Client.Get(ctx, "/2/tags", &tags) // on error, leave out the cluster's tags
	nodes, _ := a.FetchNodes(ctx, nil)
	for _, n := range nodes {
		tags = append(tags, n.Tags...)
	}
	return sortUnique(tags)
}

func sortUnique(words []string) []string { return slices.Compact(slices.Sorted(slices.Values(words))) }

// ListProfiles completes the names of the user's profiles.
func ListProfiles(*cobra.Command, []string, string) (names []string, _ cobra.ShellCompDirective) {
	if dir, err := os.UserConfigDir(); err == nil {
		files, _ := os.ReadDir(filepath.Join(dir, "rolekey")) // on error, offer no completions
		for _, f := range files {
			if name, ok := strings.CutSuffix(f.Name(), ".toml"); ok {
				names = append(names, name)
			}
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

func fetchScopes(ctx context.Context, a *App) []string {
	scopes := []string{"all", "none"}
	nodes, _ := a.FetchNodes(ctx, nil)
	for _, n := range nodes {
		scopes = append(scopes, "node:"+string(n.Name))
		for _, tag := range n.Tags {
			scopes = append(scopes, "tag:"+tag)
		}
	}
	return sortUnique(scopes)
}

// FetchRemainingIDs returns the IDs of the entries that "gnt-cluster remaining" lists, as shell
// completions.
func FetchRemainingIDs(ctx context.Context, a *App) (ids []string) {
	var r wire.Remaining
	_ = a.Client.Get(ctx, "/2/remaining", &r) // on error, offer no completions
	for _, e := range r.Remaining {
		if e.ID != "" {
			ids = append(ids, e.ID+"\t"+e.Holder.Name+" "+string(e.Node))
		}
	}
	return ids
}

// FetchSuspendedNames returns, as shell completions, the names that "gnt-cluster suspended" lists. Each
// name belongs to a holder of revoked access that came back when the cluster was recovered. The
// administrator has yet to decide about this access. Access that is exempt from the suspension is
// included.
func FetchSuspendedNames(ctx context.Context, a *App) (names []string) {
	var s wire.Suspended
	_ = a.Client.Get(ctx, "/2/suspended", &s) // on error, offer no completions
	for _, e := range s.Entries {
		names = append(names, e.Name)
	}
	return sortUnique(names)
}

func fetchAuthorityNames(ctx context.Context, a *App) (names []string) {
	var g wire.Grants
	_ = a.Client.Get(ctx, "/2/grants", &g) // on error, offer no completions
	for _, ca := range g.Authorities {
		names = append(names, ca.Name)
	}
	return names
}

func fetchGrants(ctx context.Context, a *App) []grants.Grant {
	var g wire.Grants
	_ = a.Client.Get(ctx, "/2/grants", &g) // on error, g.Text stays empty
	config, err := grants.Parse("grants", g.Text)
	if err != nil {
		return nil
	}
	return config.Grants
}

func fetchGrantNames(ctx context.Context, a *App) (names []string) {
	for _, g := range fetchGrants(ctx, a) {
		if g.Certificate != nil { // only grants with a certificate can be renewed
			names = append(names, g.Name)
		}
	}
	return names
}

// FetchPersonalGrants returns, as shell completions, the names of the grants that are fetched by people
// rather than delivered to nodes.
func FetchPersonalGrants(ctx context.Context, a *App) (names []string) {
	for _, g := range fetchGrants(ctx, a) {
		if g.IsForPeople() {
			names = append(names, g.Name)
		}
	}
	return names
}

func fetchRestartedUnits(ctx context.Context, a *App) (units []string) {
	for _, g := range fetchGrants(ctx, a) {
		if g.Restart != "" {
			units = append(units, g.Restart)
		}
	}
	return sortUnique(units)
}
