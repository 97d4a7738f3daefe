package core

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rolekey/internal/slack"
	"rolekey/tools/help"
)

// completeTimeout limits how long a shell waits for completions.
const completeTimeout = 2 * time.Second

// sources maps a placeholder in the help text, such as NODE, to the function that fetches its possible
// values.
var sources = map[string]func(context.Context, *App) []string{
	"NODE": FetchNodeNames, "ID": fetchJobNumbers, "TAG": fetchTags, "PERSON": FetchAdminNames,
	"SCOPE": fetchScopes, "GRANT": fetchGrantNames, "UNIT": fetchRestartedUnits, "CA": fetchAuthorityNames,
}

// AddCompletion sets up shell completion for the options and arguments of cmd, with values from the
// cluster.
func AddCompletion(a *App, cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if fetch := sources[help.NameValue(f)]; fetch != nil {
			// This cannot fail: the flag exists and has no completion function yet.
			_ = cmd.RegisterFlagCompletionFunc(f.Name, CompleteFromCluster(a, fetch))
		}
	})
	completeArguments(a, cmd)
}

// completeArguments sets up completion for the positional arguments of cmd, based on the placeholders
// in cmd.Use. It does nothing if cmd has its own completion, or if the first placeholder has no entry
// in the variable sources.
func completeArguments(a *App, cmd *cobra.Command) {
	words := strings.Fields(cmd.Use)[1:]
	if cmd.ValidArgsFunction != nil || len(words) == 0 || sources[strings.Trim(words[0], "[.]")] == nil {
		return
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		for i, word := range words {
			if fetch := sources[strings.Trim(word, "[.]")]; fetch != nil && (i == len(args) || (i < len(args) && strings.Contains(word, "..."))) {
				return CompleteFromCluster(a, fetch)(cmd, args, typed)
			}
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
}

// CompleteFromCluster returns a completion function that offers values from the cluster. The given callback
// fetches the values. If the cluster does not answer, there are no completions.
func CompleteFromCluster(a *App, list func(context.Context, *App) []string) cobra.CompletionFunc {
	return func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		if a.CreateClient() != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		a.ForbidLoginPrompts() // a prompt would appear in the middle of the command line

		ctx, cancel := slack.WithTimeout(context.Background(), completeTimeout)
		defer cancel()
		return list(ctx, a), cobra.ShellCompDirectiveNoFileComp
	}
}
