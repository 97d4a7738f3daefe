package help

import "github.com/spf13/cobra"

// YesOption is the long name of -y. It cannot be --yes, which in several commands abbreviates
// --yes-do-it and so passes guards.
const YesOption = "assume-yes"

// OfferYes adds -y to a command that asks for a plain confirmation.
func OfferYes(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVarP(yes, YesOption, "y", false, "answer yes to plain confirmations; never overrides a safety check")
}

// AcceptYes adds a hidden -y without effect to all commands that do not offer it, so that a script
// can give it to any command.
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
