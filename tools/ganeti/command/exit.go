package command

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"rolekey/tools/cli"
	"rolekey/tools/console"
	"rolekey/tools/help"
)

// usageErrorf returns an error that reports an invalid command line.
func usageErrorf(format string, args ...any) error {
	return &console.ExitError{Code: console.ExitFailed, Text: fmt.Sprintf(format, args...)}
}

// reportError prints why a command failed and returns its exit code. For a cluster.Error, it prints the
// hint and chooses the exit code as Rolekey's other programs do.
func (a *app) reportError(err error) int {
	var exit *console.ExitError
	if !errors.As(err, &exit) {
		return cli.Report(a.Err, err)
	}
	if exit.Text != "" {
		fmt.Fprintln(a.Err, exit.Text)
	}
	return exit.Code
}

// refuseArgs is the argument validator for commands that take no arguments.
func refuseArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usageErrorf("%q is one argument too many\nusage: %s\nSee '%s --help'", args[0], cmd.UseLine(), cmd.CommandPath())
	}
	return nil
}

func explainUnknownCommand(cmd *cobra.Command, words []string) error {
	return usageErrorf("%v", help.RefuseCommand(cmd, words))
}
