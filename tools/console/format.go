package console

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// Format holds the output options that all list commands share.
type Format struct {
	NoHeaders bool
	Separator string
	Fields    string // the value of --output
}

// AddFlags adds --no-headers, --separator and --output to cmd. names are the field names that shell
// completion offers for --output.
func (f *Format) AddFlags(cmd *cobra.Command, names []string) {
	flags := cmd.Flags()
	flags.BoolVar(&f.NoHeaders, "no-headers", false, "do not print the column headers")
	flags.StringVar(&f.Separator, "separator", "", "separate the columns with TEXT instead of aligning them")
	flags.StringVarP(&f.Fields, "output", "o", "", "fields to print, separated by commas; +FIELDS adds to the default fields")
	// This cannot fail, because the flag exists and has no completion yet.
	_ = cmd.RegisterFlagCompletionFunc("output", func(_ *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		return CompleteFields(names, typed), cobra.ShellCompDirectiveNoSpace | cobra.ShellCompDirectiveNoFileComp
	})
}

// IsCustom reports whether the user has set any formatting option. If so, the command should print only
// the table, because other output would confuse a program that parses it.
func (f *Format) IsCustom() bool { return *f != Format{} }

// SelectFields returns the names of the requested fields.
func (f *Format) SelectFields(defaults []string) []string {
	if f.Fields == "" {
		return defaults
	}
	list, adds := strings.CutPrefix(f.Fields, "+")
	names := strings.Split(list, ",")
	for i, name := range names {
		names[i] = strings.TrimSpace(name)
	}
	if adds {
		return slices.Concat(defaults, names)
	}
	return names
}

// CompleteFields returns the shell completions for a comma-separated list of field names. The
// parameter typed is the list as typed so far, with an incomplete last element.
func CompleteFields(names []string, typed string) []string {
	before := typed[:max(strings.LastIndexByte(typed, ','), strings.IndexByte(typed, '+'))+1]
	var out []string
	for _, name := range names {
		if strings.HasPrefix(before+name, typed) {
			out = append(out, before+name)
		}
	}
	return out
}

// SuggestField returns a "did you mean" suffix for the error about an unknown field name, or "" if
// there is no suggestion. If the user typed a format name such as "json", it suggests the option for
// that format, because in many other programs -o selects the output format.
func SuggestField(typed string, known []string) string {
	switch strings.ToLower(typed) {
	case "json", "yaml":
		return FormatQuestion([]string{"--json"})
	case "csv", "tsv":
		return FormatQuestion([]string{"--separator"})
	}
	return FormatQuestion(FindNearest(typed, known))
}
