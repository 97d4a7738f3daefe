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
	"path/filepath"
	"slices"
	"syscall"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"rolekey/internal/buildinfo"
	"rolekey/internal/paths"
	"rolekey/internal/safetext"
	"rolekey/tools/internal/optionrules"
)

// app is one run of a command.
type app struct {
	in       io.Reader       // nil: standard input
	done     <-chan struct{} // closed when the program is interrupted
	out, err io.Writer       // these escape control characters: see safetext
	notes    io.Writer       // for people: err, or held
	held     bytes.Buffer
	now      func() time.Time
	args     []string // the command line, without the program's name
	root     string
	far      remoteFlags
	asJSON   bool
	exec     func(path string, argv []string) error // nil: become another program
	client   *client
}

// Program makes the commands of one program.
type Program func(*app) *cobra.Command

// Main runs a program with the process's arguments and returns its exit code.
func Main(program Program) int { return Start(program, os.Args[1:]) }

// Start runs a program with the process's standard files and returns its exit code.
func Start(program Program, args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	return Run(ctx, program, args, os.Stdout, os.Stderr)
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
	if a.watched() {
		a.notes = a.err
	}
	cmd := program(a)
	a.prepare(cmd)
	cmd.SetIn(a.input())
	args, err := withDefaults(cmd, args)
	if err == nil {
		abbreviate(cmd, args)
		a.args = args
		cmd.SetArgs(args)
		err = a.preferUpgrade(ctx, cmd.ExecuteContext(ctx))
	}
	if err == nil {
		err = safetext.Lost(a.out)
	}
	if err == nil {
		err = a.certain()
	}
	if err != nil {
		_, _ = a.held.WriteTo(stderr) // it is escaped already
		explain(a.err, err)
	}
	return exitCode(err)
}

// prepare adds what all programs have: --root, --version, and no error output by cobra.
func (a *app) prepare(cmd *cobra.Command) {
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	// cobra's own flag would link text/template, which makes the program 3 MB larger.
	version := cmd.Flags().BoolP("version", "v", false, "version for "+cmd.Name())
	cmd.SetOut(a.out)
	cmd.SetErr(a.err)
	cmd.PersistentFlags().StringVar(&a.root, "root", "", "work below this folder instead of / (default: $ROLEKEY_ROOT)")
	a.far.flags(cmd.PersistentFlags())
	cmd.SetFlagErrorFunc(flagError)
	cmd.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		if *version {
			return nil
		}
		if err := checkWords(c); err != nil {
			return err
		}
		if err := optionrules.Check(c, a.args); err != nil {
			return usage("%v", err)
		}
		return a.connect()
	}
	cmd.RunE = func(c *cobra.Command, _ []string) error {
		if *version {
			a.say("%s (Rolekey) %s", cmd.Name(), buildinfo.Version())
			return nil
		}
		c.SetOut(a.err)
		return errors.Join(c.Help(), &exitError{ExitFailed, ""})
	}
	a.furnish(cmd)
	strictHelp(cmd)
}

func (a *app) connect() error {
	at := paths.Layout{Root: cmp.Or(a.root, os.Getenv("ROLEKEY_ROOT"))}
	if at.Root != "" {
		root, err := filepath.Abs(at.Root)
		if err != nil {
			return fmt.Errorf("find root folder: %w", err)
		}
		at.Root = root
	}
	far, err := a.far.chosen()
	if err != nil {
		return err
	}
	a.client = newClient(at)
	if far != nil {
		if a.client, err = newRemoteClient(at, far); err != nil {
			return err
		}
	}
	a.client.working = a.working
	return nil
}

// jsonFlag adds the flag --json to a command.
func (a *app) jsonFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&a.asJSON, "json", false, "print JSON")
	return cmd
}

// exactArgs is cobra.ExactArgs with another error text.
func exactArgs(n int) cobra.PositionalArgs { return argsBetween(n, n) }

func argsBetween(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < least:
			return misused(cmd, args, "An argument is missing")
		case len(args) > most:
			return misused(cmd, args, fmt.Sprintf("%q is one argument too many", args[most]))
		}
		return nil
	}
}

// misused returns an error about the arguments of a command.
func misused(cmd *cobra.Command, args []string, fault string) error {
	if i := slices.IndexFunc(args, longDash); i >= 0 {
		return usage("%q begins with a dash of word processors: options begin with two hyphens, --", args[i])
	}
	return usage("%s\nusage: %s\nSee '%s --help'", fault, cmd.UseLine(), cmd.CommandPath())
}

// nameOnly is exactArgs(1) for commands that also need a secret. It never prints the secret.
func nameOnly(what, instead string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > 1 {
			return usage("The %s is no argument, because other users could read it there. Use: %s", what, instead)
		}
		return exactArgs(1)(cmd, args)
	}
}

// longDash reports whether an argument begins with a dash that is not a hyphen.
func longDash(arg string) bool {
	r, _ := utf8.DecodeRuneInString(arg)
	return r != '-' && unicode.Is(unicode.Dash, r)
}

func atLeastOne(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return exactArgs(1)(cmd, args)
	}
	return nil
}
