package output

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/tools/internal/suggest"
)

// Format holds the options that all lists have.
type Format struct {
	NoHeaders bool
	Separator string
	Fields    string // the value of --output
}

// AddFlags adds the options to a command. names are the fields that the shell completes.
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

// IsCustom reports whether an option asks for a certain table: whatever else the command
// usually prints would only disturb the program that reads it.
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

// CompleteFields completes the last name in a list separated by commas.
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

// SuggestField returns the end of a message about an unknown field: what may have been meant, or "".
// In many other programs, -o selects a format.
func SuggestField(typed string, known []string) string {
	switch strings.ToLower(typed) {
	case "json", "yaml":
		return suggest.FormatQuestion([]string{"--json"})
	case "csv", "tsv":
		return suggest.FormatQuestion([]string{"--separator"})
	}
	return suggest.FormatQuestion(suggest.FindNearest(typed, known))
}
