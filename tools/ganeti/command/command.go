// Package command implements the command line of "rolekey ganeti". Results go to standard output, and
// everything else to standard error. The exit codes are defined in package console.
//
// In the messages of these commands, gnt-cluster, gnt-node and gnt-job refer to Ganeti's programs, not
// to Rolekey's programs of the same names.
package command

import (
	"cmp"
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"rolekey/internal/paths"
	"rolekey/rpc"
	"rolekey/tools/client"
	"rolekey/tools/console"
	"rolekey/tools/help"
)

// app holds the standard streams and common options for one invocation of "rolekey ganeti".
type app struct {
	console.Streams

	args   []string
	layout paths.Layout
	asJSON bool
}

// subcommands holds the constructors of all subcommands. Each subcommand's file registers its
// constructor in an init function.
var subcommands []func(*app) *cobra.Command

// Main runs "rolekey ganeti ARGS" with the process's standard files and returns its exit code.
func Main(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	return run(rpc.WithSessionKey(ctx, client.FindSessionKey()), args, console.OpenStreams(ctx, nil))
}

// run executes one command line and returns the exit code.
func run(ctx context.Context, args []string, std console.Streams) int {
	a := &app{Streams: std, args: args}
	return a.reportError(console.RunProgram(ctx, a.newRootCommand(), args))
}

func (a *app) newRootCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:               "ganeti",
		Annotations:       map[string]string{cobra.CommandDisplayNameAnnotation: "rolekey ganeti"},
		Short:             Summary,
		Args:              cobra.ArbitraryArgs,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true}, // rolekey itself provides the completion scripts
		RunE:              refuseCommandLine,
		PersistentPreRunE: func(c *cobra.Command, _ []string) error { return a.checkOptions(c) },
	}

	console.PrepareProgram(cmd, a.Streams, "rolekey ganeti (Rolekey)")
	console.AddRootFlag(cmd.PersistentFlags(), &a.layout.Root)
	cmd.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return usageErrorf("%v", help.ExplainFlagError(c, err))
	})

	for _, newCommand := range subcommands {
		cmd.AddCommand(newCommand(a))
	}
	help.AcceptYes(cmd)
	help.Install(cmd, explainUnknownCommand)
	return cmd
}

// BuildTree returns the commands, for generating documentation. They cannot be run.
func BuildTree() *cobra.Command { return new(app).newRootCommand() }

// Summary describes "rolekey ganeti" in one line.
const Summary = "Manage SSH access on an existing Ganeti cluster"

// refuseCommandLine returns the error for a command line whose subcommand is unknown or missing.
func refuseCommandLine(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return explainUnknownCommand(cmd, args)
	}
	return console.RefuseNoCommand(cmd)
}

// checkOptions rejects options that would otherwise be silently ignored. It also resolves --root or
// $ROLEKEY_ROOT to an absolute path.
func (a *app) checkOptions(cmd *cobra.Command) (err error) {
	if err := help.CheckOptions(cmd, a.args); err != nil {
		return usageErrorf("%v", err)
	}

	a.layout, err = paths.NewLayout(cmp.Or(a.layout.Root, os.Getenv("ROLEKEY_ROOT")))
	return err
}
