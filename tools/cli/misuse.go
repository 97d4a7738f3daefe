package cli

import (
	"cmp"
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rolekey/tools/cli/core"
	"rolekey/tools/console"
	"rolekey/tools/help"
)

// explainFlagError turns an error from parsing the options into a usage error with a helpful message.
func explainFlagError(c *cobra.Command, err error) error {
	var foreign foreignError
	var value *pflag.InvalidValueError
	var unknown *pflag.NotExistError
	given := c.Flags().Args()

	switch {
	case c.HasSubCommands() && len(given) > 0:
		// The subcommand is unknown, which makes its options unknown too. Report the subcommand.
		return unknownCommand(c, given)
	case errors.As(err, &foreign) && errors.As(err, &value):
		return console.UsageErrorf("--%s: %s", value.GetFlag().Name, foreign)
	case errors.As(err, &value):
		return core.BadValue(c, value.GetFlag().Name, value.GetValue(), explainValue(value))
	case errors.As(err, &unknown) && unknown.GetSpecifiedShortnames() == "":
		if all := matchPrefix(listOptionNames(c.Flags()), unknown.GetSpecifiedName()); len(all) > 1 {
			return console.UsageErrorf("ambiguous option --%s: it could be --%s", unknown.GetSpecifiedName(), strings.Join(all, ", --"))
		}
	}

	return console.UsageErrorf("%v", help.ExplainFlagError(c, err))
}

// explainValue returns an error that tells the user what a valid value of the option looks like.
func explainValue(e *pflag.InvalidValueError) error {
	cause := e.Unwrap()
	// Parse the value again to get the cause, because pflag hides the parse errors of its built-in
	// types.
	switch e.GetFlag().Value.Type() {
	case "bool":
		_, err := strconv.ParseBool(e.GetValue())
		cause = cmp.Or(err, cause)
	case "int":
		_, err := strconv.ParseInt(e.GetValue(), 0, 0)
		cause = cmp.Or(err, cause)
	}

	number, ok := errors.AsType[*strconv.NumError](cause)
	switch {
	case !ok:
		return cause
	case number.Func == "ParseBool":
		return errors.New("want true or false")
	case errors.Is(cause, strconv.ErrRange):
		return errors.New("the number is too large")
	}
	return errors.New("want a whole number")
}

// unknownCommand returns the error for the unknown subcommand args[0]. The error points to existing
// commands, or explains that only Ganeti has this subcommand. unknownCommand returns nil for a Ganeti
// command that is accepted as a no-op.
func unknownCommand(c *cobra.Command, args []string) error {
	path := c.CommandPath() + " " + args[0]
	instead, known := ganetiCommands[path]
	switch {
	case known && instead == "":
		return nil
	case known:
		return console.UsageErrorf("unknown command %q: Ganeti has it, Rolekey does not; %s", args[0], instead)
	}
	return console.UsageErrorf("%v", help.RefuseCommand(c, args))
}

// aliases maps a command name to the space-separated aliases that users know from other programs.
var aliases = map[string]string{"list": "ls", "remove": "rm delete", "show": "info"}

// prepareCommands sets up cmd and its subcommands recursively. Leaf commands get aliases, Ganeti's
// options and shell completion; the others get the handling of unknown subcommands.
func (a *app) prepareCommands(cmd *cobra.Command) {
	for _, c := range cmd.Commands() {
		a.prepareCommands(c)
	}

	if !cmd.HasSubCommands() {
		cmd.Aliases = append(cmd.Aliases, strings.Fields(aliases[cmd.Name()])...)
		a.run.AddReasonFlag(cmd)
		addGanetiOptions(cmd)
		core.AddCompletion(&a.run, cmd)
		return
	}

	args, run := cmd.Args, cmd.RunE
	cmd.Args = func(c *cobra.Command, given []string) error {
		if len(given) > 0 || args == nil {
			return nil
		}
		return args(c, given)
	}

	cmd.RunE = func(c *cobra.Command, given []string) error {
		switch {
		case len(given) > 0:
			return unknownCommand(c, given)
		case run == nil:
			return c.Help()
		}
		return run(c, given)
	}
}

// suggestKeyOption adds a "did you mean" hint if --key is given without a URL or certificate. --key is
// the client key for the remote API, so the user probably meant one of the command's own options, such
// as --ssh-key.
func (a *app) suggestKeyOption(c *cobra.Command) {
	if a.run.Remote.Key == "" || a.run.Remote.URL+a.run.Remote.Cert != "" {
		return
	}
	for _, name := range []string{"add-ssh-key", "ssh-key", "recovery-key", "identity", "recovery-recipient"} {
		if c.Flags().Lookup(name) != nil {
			a.run.AddAdvice("hint: did you mean --%s?", name)
			return
		}
	}
}
