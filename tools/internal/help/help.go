// Package help prints the help pages of all programs, and explains wrong commands and options.
// The man pages are generated from the same parts. Package helptext has the long descriptions.
package help

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
)

// Install gives a program its help pages, its remaining completions and, if it has commands, the command help. refuse returns
// the error for words that are no command below parent.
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
			of, rest, _ := program.Find(words) // with an error, rest has the unknown words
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
