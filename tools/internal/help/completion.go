package help

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// addCompletions makes shells complete the options that have no completion of their own by the name
// of their value, and offer files only where a file is wanted.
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
		_ = cmd.RegisterFlagCompletionFunc(f.Name, cobra.FixedCompletions(words, directive)) // refused if it has one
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
