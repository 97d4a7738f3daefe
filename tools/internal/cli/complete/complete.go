package complete

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rolekey/internal/slack"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/help"
)

// completeLimit limits how long a shell waits for completions.
const completeLimit = 2 * time.Second

// sources says where the values of options and arguments come from, by their names in the help.
var sources = map[string]func(context.Context, *core.App) []string{
	"NODE": FetchNodeNames, "ID": fetchJobNumbers, "TAG": fetchTags, "PERSON": FetchAdminNames,
	"SCOPE": fetchScopes, "GRANT": fetchGrantNames, "UNIT": fetchRestartedUnits, "CA": fetchAuthorityNames,
}

// AddCompletion completes the options and arguments of a command with values from the cluster.
func AddCompletion(a *core.App, cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if fetch := sources[help.NameValue(f)]; fetch != nil {
			_ = cmd.RegisterFlagCompletionFunc(f.Name, FromCluster(a, fetch)) // the flag is there, and has none yet
		}
	})
	completeArguments(a, cmd)
}

// completeArguments completes the arguments with which the usage line begins.
func completeArguments(a *core.App, cmd *cobra.Command) {
	words := strings.Fields(cmd.Use)[1:]
	if cmd.ValidArgsFunction != nil || len(words) == 0 || sources[strings.Trim(words[0], "[.]")] == nil {
		return
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		for i, word := range words {
			if fetch := sources[strings.Trim(word, "[.]")]; fetch != nil && (i == len(args) || i < len(args) && strings.Contains(word, "...")) {
				return FromCluster(a, fetch)(cmd, args, typed)
			}
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
}

// FromCluster completes values from the cluster. Without an answer there are none.
func FromCluster(a *core.App, list func(context.Context, *core.App) []string) cobra.CompletionFunc {
	return func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		if a.CreateClient() != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		ctx, cancel := slack.WithTimeout(context.Background(), completeLimit)
		defer cancel()
		return list(ctx, a), cobra.ShellCompDirectiveNoFileComp
	}
}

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
