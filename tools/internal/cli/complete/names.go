package complete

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
	"rolekey/tools/internal/cli/core"
)

// FetchNodeNames returns the nodes with their roles.
func FetchNodeNames(ctx context.Context, a *core.App) (names []string) {
	nodes, _ := a.FetchNodes(ctx, nil)
	for _, n := range nodes {
		names = append(names, string(n.Name)+"\t"+n.RoleName.String())
	}
	return names
}

// FetchAdminNames returns the administrators.
func FetchAdminNames(ctx context.Context, a *core.App) (names []string) {
	var list []wire.Person
	_ = a.Client.Get(ctx, "/2/administrators", &list) // no answer, no names
	for _, d := range list {
		names = append(names, d.Name)
	}
	return names
}

// FetchUserNames returns the users of the remote API.
func FetchUserNames(ctx context.Context, a *core.App) (names []string) {
	var list []wire.User
	_ = a.Client.Get(ctx, "/2/users", &list) // no answer, no names
	for _, u := range list {
		names = append(names, u.Name+"\t"+string(u.Permission))
	}
	return names
}

func fetchJobNumbers(ctx context.Context, a *core.App) (ids []string) {
	var jobs []wire.JobHead
	_ = a.Client.Get(ctx, "/2/jobs?bulk=1", &jobs) // no answer, no jobs
	for _, j := range jobs {
		ids = append(ids, strconv.FormatInt(j.ID, 10)+"\t"+j.Status+" "+strings.Join(j.Summary, ", "))
	}
	return ids
}

// FetchAdmissionIDs returns the ids of open join tokens with their nodes.
func FetchAdmissionIDs(ctx context.Context, a *core.App) (ids []string) {
	var list []wire.Admission
	_ = a.Client.Get(ctx, "/2/admissions", &list) // no answer, no strings
	for _, s := range list {
		ids = append(ids, s.ID.String()+"\t"+string(s.Name))
	}
	return ids
}

func fetchTags(ctx context.Context, a *core.App) (tags []string) {
	_ = a.Client.Get(ctx, "/2/tags", &tags) // no answer, no tags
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
		files, _ := os.ReadDir(filepath.Join(dir, "rolekey")) // no directory, no profiles
		for _, f := range files {
			if name, ok := strings.CutSuffix(f.Name(), ".toml"); ok {
				names = append(names, name)
			}
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

func fetchScopes(ctx context.Context, a *core.App) []string {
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

// FetchRemainingIDs returns the entries of the list of remaining access.
func FetchRemainingIDs(ctx context.Context, a *core.App) (ids []string) {
	var r wire.Remaining
	_ = a.Client.Get(ctx, "/2/remaining", &r) // no answer, no entries
	for _, e := range r.Remaining {
		if e.ID != "" {
			ids = append(ids, e.ID+"\t"+e.Holder.Name+" "+string(e.Node))
		}
	}
	return ids
}

// FetchSuspendedNames returns those whose access awaits a decision after a recovery.
func FetchSuspendedNames(ctx context.Context, a *core.App) (names []string) {
	var s wire.Suspended
	_ = a.Client.Get(ctx, "/2/suspended", &s) // no answer, no names
	for _, e := range s.Entries {
		names = append(names, e.Name)
	}
	return sortUnique(names)
}

func fetchAuthorityNames(ctx context.Context, a *core.App) (names []string) {
	var g wire.Grants
	_ = a.Client.Get(ctx, "/2/grants", &g) // no answer, no names
	for _, ca := range g.Authorities {
		names = append(names, ca.Name)
	}
	return names
}

func fetchGrants(ctx context.Context, a *core.App) []grants.Grant {
	var g wire.Grants
	_ = a.Client.Get(ctx, "/2/grants", &g) // no answer, no text
	config, err := grants.Parse("grants", g.Text)
	if err != nil {
		return nil
	}
	return config.Grants
}

func fetchGrantNames(ctx context.Context, a *core.App) (names []string) {
	for _, g := range fetchGrants(ctx, a) {
		if g.Certificate != nil { // the others cannot be renewed
			names = append(names, g.Name)
		}
	}
	return names
}

// FetchPersonalGrants returns the grants that people fetch.
func FetchPersonalGrants(ctx context.Context, a *core.App) (names []string) {
	for _, g := range fetchGrants(ctx, a) {
		if g.IsForPeople() {
			names = append(names, g.Name)
		}
	}
	return names
}

func fetchRestartedUnits(ctx context.Context, a *core.App) (units []string) {
	for _, g := range fetchGrants(ctx, a) {
		if g.Restart != "" {
			units = append(units, g.Restart)
		}
	}
	return sortUnique(units)
}
