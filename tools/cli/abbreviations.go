package cli

import (
	_ "embed"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// allowAbbreviations finds the subcommand that the command line selects, and makes that subcommand
// accept abbreviated option names, as Ganeti does. An abbreviation must be unique, or have been unique
// in an earlier release.
func allowAbbreviations(program *cobra.Command, args []string) {
	cmd, _, err := program.Find(args)
	if err != nil || cmd.HasSubCommands() {
		return
	}
	cmd.InitDefaultHelpFlag() // also merges the inherited flags into cmd.Flags
	names := listOptionNames(cmd.Flags())
	released := parseReleasedOptions(cmd.CommandPath())
	cmd.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(expandOption(name, names, released))
	})
}

func listOptionNames(f *pflag.FlagSet) (names []string) {
	f.VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	return names
}

// matchPrefix returns the names that start with the parameter name. If one name matches exactly,
// only that name is returned.
func matchPrefix(names []string, name string) []string {
	if slices.Contains(names, name) {
		return []string{name}
	}
	return slices.DeleteFunc(slices.Clone(names), func(n string) bool { return !strings.HasPrefix(n, name) })
}

// releasedOptions lists the options of each command in the latest release, with their abbreviations.
// For example, the line "gnt-job list: st[atus] o[utput]/o" means that --st is the shortest form of
// --status, and that -o means --output. Each release keeps the abbreviations of earlier releases, so
// the list covers those, too. tests/upgrade/released.sh writes the file.
//
//go:embed optionsreleased.txt
var releasedOptions string

var releasedOptionForm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`([a-z0-9-]+)\[([a-z0-9-]*)\](?:/(\w))?`) })

// releasedOption describes a command-line option as the latest release accepts it.
type releasedOption struct {
	name      string
	shortest  string // shortest accepted abbreviation of name
	shorthand string
}

// parseReleasedOptions returns the options that a command has in the latest release. path is the full
// name of the command, such as "gnt-job list".
func parseReleasedOptions(path string) (all []releasedOption) {
	_, rest, _ := strings.Cut(releasedOptions, "\n"+path+":")
	line, _, _ := strings.Cut(rest, "\n")
	for _, m := range releasedOptionForm().FindAllStringSubmatch(line, -1) {
		all = append(all, releasedOption{name: m[1] + m[2], shortest: m[1], shorthand: m[3]})
	}
	return all
}

// expandOption returns the full name of the option that the user has typed, possibly abbreviated. It
// first looks for an exact match or a unique prefix match among the given names. Then it tries the
// abbreviations that the latest release accepts. If nothing matches, the user's text is returned
// unchanged.
func expandOption(typed string, names []string, released []releasedOption) string {
	found := matchPrefix(names, typed)
	if len(found) == 1 {
		return found[0]
	}
	for _, o := range released {
		if strings.HasPrefix(o.name, typed) && strings.HasPrefix(typed, o.shortest) {
			return o.name
		}
	}
	return typed
}
