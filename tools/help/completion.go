package help

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// addCompletions sets up default shell completion for cmd and its subcommands. An option without a
// completion function is completed according to the placeholder for its value, such as DIR or yes|no.
// File names are offered only where a file is expected.
func addCompletions(cmd *cobra.Command) {
	add := func(f *pflag.Flag) {
		var words []string
		directive := cobra.ShellCompDirectiveNoFileComp
		switch name := NameValue(f); {
		case name == "" || name == "FILE" || name == "KEY":
			return
		case name == "DIR":
			directive = cobra.ShellCompDirectiveFilterDirs
		case strings.Contains(name, "|"):
			words = strings.Split(name, "|")
		}

		// This fails harmlessly if the option already has a completion function.
		_ = cmd.RegisterFlagCompletionFunc(f.Name, cobra.FixedCompletions(words, directive))
	}

	cmd.PersistentFlags().VisitAll(add)
	cmd.Flags().VisitAll(add)
	if cmd.ValidArgsFunction == nil && cmd.ValidArgs == nil && !strings.Contains(cmd.Use, "FILE") {
		cmd.ValidArgsFunction = cobra.NoFileCompletions
	}

	for _, below := range cmd.Commands() {
		addCompletions(below)
	}
}
