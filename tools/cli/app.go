package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"rolekey/internal/buildinfo"
	"rolekey/internal/safetext"
	"rolekey/rpc"
	"rolekey/tools/cli/core"
	"rolekey/tools/client"
	"rolekey/tools/console"
	"rolekey/tools/help"
)

// app holds the state of one run of a command. It wraps core.App to keep that internal type out of this
// package's API.
type app struct{ run core.App }

// Program builds the command tree of one program, such as gnt-node.
type Program func(*app) *cobra.Command

// Start runs a program with the process's standard input, output and error, and returns its exit code.
func Start(program Program, args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	return Run(rpc.WithSessionKey(ctx, client.FindSessionKey()), program, args, os.Stdout, os.Stderr)
}

// Renamed wraps a program so that the program's output passes through the given function. That function
// replaces the command names in a text.
func Renamed(program Program, names func(string) string) Program {
	return func(a *app) *cobra.Command {
		for _, w := range []io.Writer{a.run.Out, a.run.Err, a.run.Notes} {
			// The function Run has created all three writers as *safetext.Writer.
			w.(*safetext.Writer).Edit = names
		}
		cmd := program(a)
		// Disable cobra's completion command, whose scripts would be for the program's original name.
		cmd.CompletionOptions.DisableDefaultCmd = true
		return cmd
	}
}

// Run runs a program and returns its exit code.
func Run(ctx context.Context, program Program, args []string, stdout, stderr io.Writer) int {
	a := &app{}
	a.run.OpenOutput(ctx, stdout, stderr)
	cmd := program(a)
	a.prepareProgram(cmd)
	cmd.SetIn(a.run.OpenInput())

	args, err := insertDefaults(cmd, args)
	if err == nil {
		allowAbbreviations(cmd, args)
		a.run.Args = args
		cmd.SetArgs(args)
		err = cmd.ExecuteContext(ctx)
	}

	return a.run.FinishRun(ctx, err)
}

// BuildTree returns the commands of a program, for generating documentation. The returned commands
// cannot be run.
func BuildTree(program Program) *cobra.Command {
	a := &app{}
	a.run.OpenOutput(context.Background(), io.Discard, io.Discard)
	cmd := program(a)
	a.prepareProgram(cmd)
	return cmd
}

// prepareProgram sets up what all programs have in common, such as the options --root and --version,
// and turns off cobra's own error output.
func (a *app) prepareProgram(cmd *cobra.Command) {
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	// Define --version here, because cobra's built-in version flag would link text/template, which
	// makes the program 3 MB larger.
	version := cmd.Flags().BoolP("version", "v", false, "print the version")

	cmd.SetOut(a.run.Out)
	cmd.SetErr(a.run.Err)
	a.run.AddConnectionFlags(cmd.PersistentFlags())
	// This cannot fail: the flag exists and has no completion function yet.
	_ = cmd.RegisterFlagCompletionFunc("profile", core.ListProfiles)
	cmd.SetFlagErrorFunc(explainFlagError)

	cmd.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		if *version {
			return nil
		}

		if err := core.CheckWords(c); err != nil {
			return err
		}
		if err := help.CheckOptions(c, a.run.Args); err != nil {
			return console.UsageErrorf("%v", err)
		}

		a.run.IgnoresYes = help.IgnoresYes(c)
		if err := a.run.CreateClient(); err != nil {
			a.suggestKeyOption(c)
			return err
		}
		return a.run.CheckOnMaster(c)
	}

	cmd.RunE = func(c *cobra.Command, _ []string) error {
		if *version {
			a.run.PrintData("%s (Rolekey) %s", cmd.Name(), buildinfo.Version())
			return nil
		}
		c.SetOut(a.run.Err)
		return errors.Join(c.Help(), &console.ExitError{Code: ExitFailed, Text: ""})
	}

	a.prepareCommands(cmd)
	help.AcceptYes(cmd)
	help.Install(cmd, unknownCommand)
}
