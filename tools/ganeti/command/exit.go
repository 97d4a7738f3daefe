package command

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"rolekey/tools/cli"
	"rolekey/tools/help"
)

// exitError is an error that sets the command's exit code. text is empty if the message has already
// been printed.
type exitError struct {
	code int
	text string
}

// Error implements error.
func (e *exitError) Error() string { return e.text }

// usageErrorf returns an error that reports an invalid command line.
func usageErrorf(format string, args ...any) error {
	return &exitError{cli.ExitFailed, fmt.Sprintf(format, args...)}
}

// reportError prints why a command failed and returns its exit code. For a cluster.Error, it prints the
// hint and chooses the exit code as Rolekey's other programs do.
func (a *app) reportError(err error) int {
	var exit *exitError
	if !errors.As(err, &exit) {
		return cli.Report(a.err, err)
	}
	if exit.text != "" {
		fmt.Fprintln(a.err, exit.text)
	}
	return exit.code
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
