package complete

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rolekey/internal/slack"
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
			if fetch := sources[strings.Trim(word, "[.]")]; fetch != nil && (i == len(args) || (i < len(args) && strings.Contains(word, "..."))) {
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
