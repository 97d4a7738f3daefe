package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/buildinfo"
	"rolekey/internal/safetext"
	"rolekey/rpc"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/onmaster"
	"rolekey/tools/internal/optionrules"
	"rolekey/tools/internal/sessionkey"
)

// app is one run of a command.
type app struct {
	in       io.Reader       // nil: standard input
	done     <-chan struct{} // closed when the program is interrupted
	out, err io.Writer       // these escape control characters: see safetext
	notes    io.Writer       // for people: err, or held
	held     bytes.Buffer
	spread   string // a line of progress that is held back: see deferSpread
	now      func() time.Time
	args     []string // the command line, without the program's name
	root     string
	remote   remoteFlags
	asJSON   bool
	exec     func(path string, argv []string) error // nil: become another program
	client   *apiclient.Client
	link     *onmaster.Link // nil: the client uses no SSH
	advice   []string       // printed after an error
	deniable []string       // people whose SSH access the command takes away: see printAdvice
}

// Program makes the commands of one program.
type Program func(*app) *cobra.Command

// Main runs a program with the process's arguments and returns its exit code.
func Main(program Program) int { return Start(program, os.Args[1:]) }

// Start runs a program with the process's standard files and returns its exit code.
func Start(program Program, args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	return Run(rpc.WithSessionKey(ctx, sessionkey.FindOwn()), program, args, os.Stdout, os.Stderr)
}

// Renamed returns the same program with other names of commands in all texts that it prints.
func Renamed(program Program, names func(string) string) Program {
	return func(a *app) *cobra.Command {
		for _, w := range []io.Writer{a.out, a.err, a.notes} {
			w.(*safetext.Writer).Edit = names // Run has made them
		}
		cmd := program(a)
		cmd.CompletionOptions.DisableDefaultCmd = true // its scripts are for the program's own name
		return cmd
	}
}

// Run runs a program and returns its exit code.
func Run(ctx context.Context, program Program, args []string, stdout, stderr io.Writer) int {
	a := &app{out: &safetext.Writer{Out: stdout}, err: &safetext.Writer{Out: stderr}, now: time.Now, done: ctx.Done()}
	a.notes = &safetext.Writer{Out: &a.held}
	if a.isInteractive() {
		a.notes = a.err
	}
	cmd := program(a)
	a.prepareProgram(cmd)
	cmd.SetIn(a.openInput())
	args, err := insertDefaults(cmd, args)
	if err == nil {
		allowAbbreviations(cmd, args)
		a.args = args
		cmd.SetArgs(args)
		err = a.preferUpgrade(ctx, preferTunnelError(cmd.ExecuteContext(ctx)))
		a.closeLink()
		a.flushSpread()
	}
	if err == nil {
		err = safetext.Lost(a.out)
	}
	if err == nil {
		err = a.checkConfirmed()
	}
	if err != nil {
		_, _ = a.held.WriteTo(stderr) // it is escaped already
		printError(a.err, err)
		a.printAdvice(err)
	}
	return findExitCode(err)
}

// prepareProgram adds what all programs have: --root, --version, and no error output by cobra.
func (a *app) prepareProgram(cmd *cobra.Command) {
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	// cobra's own flag would link text/template, which makes the program 3 MB larger.
	version := cmd.Flags().BoolP("version", "v", false, "version for "+cmd.Name())
	cmd.SetOut(a.out)
	cmd.SetErr(a.err)
	cmd.PersistentFlags().StringVar(&a.root, "root", "", "work below this folder instead of / (default: $ROLEKEY_ROOT)")
	a.remote.addFlags(cmd.PersistentFlags())
	cmd.SetFlagErrorFunc(explainFlagError)
	cmd.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		if *version {
			return nil
		}
		if err := checkWords(c); err != nil {
			return err
		}
		if err := optionrules.Check(c, a.args); err != nil {
			return usageErrorf("%v", err)
		}
		if err := a.createClient(); err != nil {
			return err
		}
		return a.checkOnMaster(c)
	}
	cmd.RunE = func(c *cobra.Command, _ []string) error {
		if *version {
			a.printData("%s (Rolekey) %s", cmd.Name(), buildinfo.Version())
			return nil
		}
		c.SetOut(a.err)
		return errors.Join(c.Help(), &exitError{ExitFailed, ""})
	}
	a.prepareCommands(cmd)
	strictHelp(cmd)
}

// addJSONFlag adds the flag --json to a command.
func (a *app) addJSONFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&a.asJSON, "json", false, "print JSON")
	return cmd
}

// exactArgs is cobra.ExactArgs with another error text.
func exactArgs(n int) cobra.PositionalArgs { return argsBetween(n, n) }

func argsBetween(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < least:
			return explainMisuse(cmd, args, "An argument is missing")
		case len(args) > most:
			return explainMisuse(cmd, args, fmt.Sprintf("%q is one argument too many", args[most]))
		}
		return nil
	}
}

// explainMisuse returns an error about the arguments of a command.
func explainMisuse(cmd *cobra.Command, args []string, fault string) error {
	if i := slices.IndexFunc(args, hasLongDash); i >= 0 {
		return usageErrorf("%q begins with a dash of word processors: options begin with two hyphens, --", args[i])
	}
	return usageErrorf("%s\nusage: %s\nSee '%s --help'", fault, cmd.UseLine(), cmd.CommandPath())
}

// nameOnly is exactArgs(1) for commands that also need a secret. It never prints the secret.
func nameOnly(what, instead string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > 1 {
			return usageErrorf("The %s is no argument, because other users could read it there. Use: %s", what, instead)
		}
		return exactArgs(1)(cmd, args)
	}
}

// hasLongDash reports whether an argument begins with a dash that is not a hyphen.
func hasLongDash(arg string) bool {
	r, _ := utf8.DecodeRuneInString(arg)
	return r != '-' && unicode.Is(unicode.Dash, r)
}

func atLeastOne(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return exactArgs(1)(cmd, args)
	}
	return nil
}

// preferUpgrade replaces the error of a daemon that cannot serve, if state of a newer release is
// the cause.
func (a *app) preferUpgrade(ctx context.Context, err error) error {
	if code := cluster.CodeOf(err); a.client == nil || code != cluster.CodeUnavailable && code != cluster.CodeNoMap {
		return err
	}
	return cmp.Or(a.client.CheckRelease(ctx), err)
}
