package core

import (
	"fmt"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"rolekey/tools/console"
)

// ExactArgs is like cobra.ExactArgs, but with Rolekey's own error messages.
func ExactArgs(n int) cobra.PositionalArgs { return ArgsBetween(n, n) }

// ArgsBetween is like cobra.RangeArgs, but with Rolekey's own error messages.
func ArgsBetween(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < least:
			return ExplainMisuse(cmd, args, "An argument is missing")
		case len(args) > most:
			return ExplainMisuse(cmd, args, fmt.Sprintf("%q is one argument too many", args[most]))
		}
		return nil
	}
}

// ExplainMisuse returns an error about the arguments of a command.
func ExplainMisuse(cmd *cobra.Command, args []string, fault string) error {
	if i := slices.IndexFunc(args, hasLongDash); i >= 0 {
		return console.UsageErrorf("%q begins with a dash of word processors: options begin with two hyphens, --", args[i])
	}
	return console.UsageErrorf("%s\nusage: %s\nSee '%s --help'", fault, cmd.UseLine(), cmd.CommandPath())
}

// NameOnly is like ExactArgs(1), for commands that take a name and read a secret from elsewhere. An
// extra argument may be that secret, so the error does not print it. The parameter what says what
// the secret is called, and the parameter instead tells the user how to supply the secret.
func NameOnly(what, instead string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > 1 {
			return console.UsageErrorf("The %s is no argument, because other users could read it there. Use: %s", what, instead)
		}
		return ExactArgs(1)(cmd, args)
	}
}

// hasLongDash reports whether an argument begins with a dash that is not a hyphen.
func hasLongDash(arg string) bool {
	r, _ := utf8.DecodeRuneInString(arg)
	return r != '-' && unicode.Is(unicode.Dash, r)
}

// AtLeastOne refuses a command without arguments.
func AtLeastOne(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return ExactArgs(1)(cmd, args)
	}
	return nil
}

// BadValue returns the usage error for an invalid value of an option. The given error explains why the
// value is invalid.
func BadValue(c *cobra.Command, option, value string, wrong error) error {
	return console.UsageErrorf("--%s %q: %v\nSee '%s --help'", option, value, wrong, c.CommandPath())
}
