// Package help prints the help pages of all of Rolekey's programs, and builds the error messages for
// mistyped or misused commands and options. The man page generator uses the same functions. The long
// descriptions of the commands are in the text files of this folder.
package help

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
)

// Install sets up the help pages and the default shell completions for a program. If the program has
// subcommands, Install also adds the "help" command.
//
// The callback builds the error when a user asks for help on an unknown command. It receives the last
// command that was recognized, and the remaining words.
func Install(program *cobra.Command, refuse func(parent *cobra.Command, words []string) error) {
	program.SetHelpFunc(func(c *cobra.Command, _ []string) { fmt.Fprint(c.OutOrStdout(), FormatPage(c)) })
	program.SetHelpCommand(&cobra.Command{
		Use:               "help [COMMAND...|" + exitCodesTopic + "]",
		Short:             "Show the help of a command, or the exit statuses",
		ValidArgsFunction: completeTopic,
		RunE: func(c *cobra.Command, words []string) error {
			if slices.Equal(words, []string{exitCodesTopic}) {
				_, err := fmt.Fprint(c.OutOrStdout(), formatExitCodes(program))
				return err
			}

			of, rest, _ := program.Find(words) // on error, rest holds the unknown words
			if len(rest) > 0 {
				return refuse(of, rest)
			}
			return of.Help()
		},
	})

	program.InitDefaultHelpCmd()
	addCompletions(program)
}

func completeTopic(c *cobra.Command, words []string, _ string) (topics []string, _ cobra.ShellCompDirective) {
	if of, rest, _ := c.Root().Find(words); len(rest) == 0 {
		for _, below := range listVisible(of) {
			topics = append(topics, below.Name()+"\t"+below.Short)
		}
	}
	if len(words) == 0 {
		topics = append(topics, exitCodesTopic)
	}
	return topics, cobra.ShellCompDirectiveNoFileComp
}
