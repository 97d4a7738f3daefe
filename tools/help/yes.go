package help

import "github.com/spf13/cobra"

// YesOption is the long name of the -y option. It cannot be --yes, because several commands accept that
// as an abbreviation of --yes-do-it, which overrides safety checks.
const YesOption = "assume-yes"

// OfferYes adds the -y option to cmd, and binds the option to the given variable. The option answers
// ordinary confirmation prompts, but does not override safety checks.
func OfferYes(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVarP(yes, YesOption, "y", false, "answer yes to plain confirmations; never overrides a safety check")
}

// AcceptYes lets scripts pass -y to cmd and to all of its subcommands. Each command that lacks the
// option gets a hidden -y, which has no effect.
func AcceptYes(cmd *cobra.Command) {
	if cmd.Flags().Lookup(YesOption) == nil {
		OfferYes(cmd, new(bool))
		cmd.Flags().Lookup(YesOption).Hidden = true
	}
	for _, below := range cmd.Commands() {
		AcceptYes(below)
	}
}

// IgnoresYes reports whether -y was given to a command in which it has no effect.
func IgnoresYes(cmd *cobra.Command) bool {
	f := cmd.Flags().Lookup(YesOption)
	return f != nil && f.Hidden && f.Changed
}
