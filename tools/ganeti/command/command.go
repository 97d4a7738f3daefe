// Package command implements the command line of "rolekey ganeti". Results go to standard output, and
// everything else to standard error. The exit codes are defined in package console.
//
// In the messages of these commands, gnt-cluster, gnt-node and gnt-job refer to Ganeti's programs, not
// to Rolekey's programs of the same names.
package command

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"rolekey/internal/buildinfo"
	"rolekey/internal/paths"
	"rolekey/internal/safetext"
	"rolekey/rpc"
	"rolekey/tools/client"
	"rolekey/tools/console"
	"rolekey/tools/help"
)

// app holds the standard streams and common options for one invocation of "rolekey ganeti".
type app struct {
	in       io.Reader
	out, err io.Writer // both escape control characters; safetext.Raw returns the underlying writer
	args     []string
	layout   paths.Layout
	asJSON   bool
}

// subcommands holds the constructors of all subcommands. Each subcommand's file registers its
// constructor in an init function.
var subcommands []func(*app) *cobra.Command

// Main runs "rolekey ganeti ARGS" with the process's standard files and returns its exit code.
func Main(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	return Run(rpc.WithSessionKey(ctx, client.FindSessionKey()), args, console.NewKeyboard(os.Stdin, ctx.Done()), os.Stdout, os.Stderr)
}

// Run runs "rolekey ganeti ARGS" and returns its exit code.
func Run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	a := &app{in: stdin, out: &safetext.Writer{Out: stdout}, err: &safetext.Writer{Out: stderr}, args: args}
	cmd := a.newRootCommand()
	cmd.SetArgs(append([]string{}, args...)) // never pass nil, which would make cobra read os.Args
	err := cmd.ExecuteContext(ctx)
	if err == nil {
		err = safetext.Lost(a.out)
	}
	return a.reportError(err)
}

func (a *app) newRootCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:               "ganeti",
		Annotations:       map[string]string{cobra.CommandDisplayNameAnnotation: "rolekey ganeti"},
		Short:             Summary,
		Args:              cobra.ArbitraryArgs,
		SilenceUsage:      true,
		SilenceErrors:     true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true}, // rolekey itself provides the completion scripts
		RunE:              a.runRootCommand,
		PersistentPreRunE: func(c *cobra.Command, _ []string) error { return a.checkOptions(c) },
	}

	cmd.Flags().BoolP("version", "v", false, "print the version")
	cmd.PersistentFlags().StringVar(&a.layout.Root, "root", "", "look for Rolekey's files and sockets below DIR instead of / (default: $ROLEKEY_ROOT)")

	cmd.SetIn(a.in)
	cmd.SetOut(a.out)
	cmd.SetErr(a.err)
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

func (a *app) runRootCommand(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return explainUnknownCommand(cmd, args)
	}
	if version, _ := cmd.Flags().GetBool("version"); version {
		a.printData("rolekey ganeti (Rolekey) %s", buildinfo.Version())
		return nil
	}
	cmd.SetOut(a.err)
	return errors.Join(cmd.Help(), &console.ExitError{Code: console.ExitFailed, Text: ""})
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
