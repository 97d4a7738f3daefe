package cli

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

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
// If names is not nil, it rewrites the names of commands in the output.
func Start(program Program, args []string, names func(string) string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	return runWithStreams(rpc.WithSessionKey(ctx, client.FindSessionKey()), program, args, console.OpenStreams(ctx, names))
}

// Run runs a program that writes to stdout and stderr, and returns its exit code.
func Run(ctx context.Context, program Program, args []string, stdout, stderr io.Writer) int {
	return runWithStreams(ctx, program, args, console.NewStreams(ctx, os.Stdin, stdout, stderr, nil))
}

func runWithStreams(ctx context.Context, program Program, args []string, std console.Streams) int {
	a := &app{}
	a.run.StartRun(ctx, std)
	cmd := program(a)
	a.prepareProgram(cmd)

	args, err := insertDefaults(cmd, args)
	if err == nil {
		allowAbbreviations(cmd, args)
		a.run.Args = args
		err = console.RunProgram(ctx, cmd, args)
	}

	return a.run.FinishRun(ctx, err)
}

// BuildTree returns the commands of a program, for generating documentation. The returned commands
// cannot be run.
func BuildTree(program Program) *cobra.Command {
	a := &app{}
	a.run.StartRun(context.Background(), console.Streams{Out: io.Discard, Err: io.Discard})
	cmd := program(a)
	a.prepareProgram(cmd)
	return cmd
}

// prepareProgram sets up what gnt-cluster, gnt-node and gnt-job have in common, such as the options that
// select the cluster.
func (a *app) prepareProgram(cmd *cobra.Command) {
	console.PrepareProgram(cmd, a.run.Streams, cmd.Name()+" (Rolekey)")
	// A program that runs under another name has no completion command, because cobra's scripts would be
	// for the original name.
	cmd.CompletionOptions.DisableDefaultCmd = a.run.Edit != nil

	a.run.AddConnectionFlags(cmd.PersistentFlags())
	// This cannot fail: the flag exists and has no completion function yet.
	_ = cmd.RegisterFlagCompletionFunc("profile", core.ListProfiles)
	cmd.SetFlagErrorFunc(explainFlagError)

	cmd.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		if console.WantsVersion(c) {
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

	a.prepareCommands(cmd)
	help.AcceptYes(cmd)
	help.Install(cmd, unknownCommand)
}
