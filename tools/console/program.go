package console

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rolekey/internal/buildinfo"
	"rolekey/internal/safetext"
)

// PrepareProgram makes cmd the root command of a program that uses the streams std. It adds the option
// --version, which prints title and the version. It also turns off cobra's own error output, because
// each program prints its errors in its own format. If cmd has no function RunE, it gets [RefuseNoCommand].
func PrepareProgram(cmd *cobra.Command, std Streams, title string) {
	cmd.SilenceUsage = true
	cmd.SilenceErrors = true
	cmd.SetIn(std.In)
	cmd.SetOut(std.Out)
	cmd.SetErr(std.Err)

	// Cobra's built-in option --version would link text/template, which makes the program 3 MB larger.
	cmd.Flags().BoolP("version", "v", false, "print the version")

	run := cmd.RunE
	cmd.RunE = func(c *cobra.Command, args []string) error {
		switch {
		case WantsVersion(c) && len(args) == 0:
			_, err := fmt.Fprintln(c.OutOrStdout(), title, buildinfo.Version())
			return err
		case run == nil:
			return RefuseNoCommand(c)
		}
		return run(c, args)
	}
}

// WantsVersion reports whether the user has given --version to the program that cmd belongs to.
func WantsVersion(cmd *cobra.Command) bool {
	version, _ := cmd.Root().Flags().GetBool("version") // PrepareProgram has added the option
	return version
}

// RefuseNoCommand handles a command line without a subcommand. It prints the program's help to standard
// error, and returns an [ExitError] without a text.
func RefuseNoCommand(program *cobra.Command) error {
	program.SetOut(program.ErrOrStderr())
	return errors.Join(program.Help(), &ExitError{Code: ExitFailed})
}

// AddRootFlag adds the option --root to flags. The option's default is the current value of *root.
func AddRootFlag(flags *pflag.FlagSet, root *string) {
	flags.StringVar(root, "root", *root, "look for Rolekey's files and sockets below DIR instead of / (default: $ROLEKEY_ROOT)")
}

// RunProgram runs the command of program that args select. It returns the command's error. If the command
// has succeeded but a part of its standard output was lost, it returns the error of that write.
func RunProgram(ctx context.Context, program *cobra.Command, args []string) error {
	out := program.OutOrStdout()

	program.SetArgs(append([]string{}, args...)) // with nil, cobra would read os.Args
	if err := program.ExecuteContext(ctx); err != nil {
		return err
	}

	return safetext.Lost(out)
}
