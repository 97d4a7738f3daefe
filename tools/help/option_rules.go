package help

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// This file rejects command lines in which an option would be silently ignored, if ignoring it could
// grant more access than intended or drop a key. Other options may be repeated, and the last value
// wins, as in Ganeti.
//
// Errors never contain the value of an option, which may be a secret.

// CheckOptions returns an error if the command line args violates an entry of the rules table, for example by
// repeating an option that may be given only once. cmd is the command that cobra has selected for args.
func CheckOptions(cmd *cobra.Command, args []string) error {
	given := collectValues(cmd, args)
	var readers []string
	for _, r := range rules {
		values := given[r.option]
		if len(values) == 0 || !r.appliesTo(cmd) {
			continue
		}
		if err := r.check(cmd, values, given); err != nil {
			return err
		}

		for _, v := range values {
			if r.checks&input != 0 && slices.Contains(stdinNames, v) {
				readers = append(readers, "--"+r.option)
			}
		}
	}

	if len(readers) > 1 {
		return fmt.Errorf("%s and %s would both read standard input: give a file for one of them", readers[0], readers[1])
	}
	return nil
}

var stdinNames = []string{"-", "@-", "/dev/stdin", "@/dev/stdin"}

// collectValues parses args again and returns every value given for each option, in order. It does not
// modify cmd's flags.
func collectValues(cmd *cobra.Command, args []string) map[string][]string {
	flags := pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	flags.SetNormalizeFunc(cmd.Flags().GetNormalizeFunc())
	flags.AddFlagSet(cmd.Flags())
	given := map[string][]string{}
	// Ignore parse errors. cobra has already accepted these arguments, so an error can come only from
	// the arguments of a command that is to be run on other nodes.
	_ = flags.ParseAll(args, func(f *pflag.Flag, value string) error {
		if f.Changed {
			given[f.Name] = append(given[f.Name], value)
		}
		return nil
	})
	return given
}

func (r rule) appliesTo(cmd *cobra.Command) bool {
	return r.command == "" || strings.Contains(cmd.CommandPath()+" ", " "+r.command+" ")
}

func (r rule) check(cmd *cobra.Command, values []string, given map[string][]string) error {
	_, repeatable := cmd.Flags().Lookup(r.option).Value.(pflag.SliceValue)
	switch {
	case r.checks&filled != 0 && slices.ContainsFunc(values, func(v string) bool { return strings.TrimSpace(v) == "" }):
		return fmt.Errorf("--%s has an empty value, perhaps from a shell variable that is not set", r.option)
	case r.checks&once != 0 && !repeatable && len(slices.Compact(slices.Clone(values))) > 1:
		return fmt.Errorf("--%s is given more than once, and all but the last would be ignored: give one%s", r.option, r.onceHint)
	case r.needs != "" && len(given[r.needs]) == 0, r.excludes != "" && isOn(cmd, r.excludes) && isOn(cmd, r.option):
		return fmt.Errorf("--%s %s", r.option, r.why)
	}
	return nil
}

func isOn(cmd *cobra.Command, option string) bool {
	on, err := cmd.Flags().GetBool(option)
	return on && err == nil
}
