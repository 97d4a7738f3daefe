package noded

import (
	"fmt"

	"github.com/spf13/cobra"

	"rolekey/tools/console"
	"rolekey/tools/help"
)

// arguments returns a validator which checks that the number of positional arguments is within the
// given bounds. The validator's errors never quote an argument, because an argument could be a secret
// join token.
func arguments(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < least:
			return misused(cmd, "an argument is missing")
		case len(args) <= most:
			return nil
		case cmd.HasSubCommands():
			return refuseCommand(cmd, args)
		}
		return misused(cmd, "there are too many arguments")
	}
}

func misused(cmd *cobra.Command, fault string) error {
	return fmt.Errorf("%s\nusage: %s\nSee '%s --help'", fault, cmd.UseLine(), cmd.CommandPath())
}

func refuseCommand(parent *cobra.Command, words []string) error {
	return misused(parent, "there is no such command"+console.FormatQuestion(help.SuggestCommands(parent, words[0])))
}
