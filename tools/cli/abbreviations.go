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

// allowAbbreviations lets users shorten the options of the command in args, if the shortened name
// is unique, as in Ganeti, or was unique in a release.
func allowAbbreviations(program *cobra.Command, args []string) {
	cmd, _, err := program.Find(args)
	if err != nil || cmd.HasSubCommands() {
		return
	}
	cmd.InitDefaultHelpFlag() // and all that it inherits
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

// matchPrefix returns the names that start with name, or only name itself if it is one of them.
func matchPrefix(names []string, name string) []string {
	if slices.Contains(names, name) {
		return []string{name}
	}
	return slices.DeleteFunc(slices.Clone(names), func(n string) bool { return !strings.HasPrefix(n, name) })
}

// releasedOptions says how the latest release reads the options of each command: in the line
// "gnt-job list: st[atus] o[utput]/o", --st is the shortest form of --status, and -o is
// --output. A release keeps the abbreviations of those before it, so this covers all of them.
// tests/upgrade/released.sh writes the file.
//
//go:embed optionsreleased.txt
var releasedOptions string

var releasedOptionForm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`([a-z0-9-]+)\[([a-z0-9-]*)\](?:/(\w))?`) })

// releasedOption is an option as it was released.
type releasedOption struct {
	name      string
	shortest  string // of its abbreviations
	shorthand string
}

// parseReleasedOptions returns the released options of the command with this path.
func parseReleasedOptions(path string) (all []releasedOption) {
	_, rest, _ := strings.Cut(releasedOptions, "\n"+path+":")
	line, _, _ := strings.Cut(rest, "\n")
	for _, m := range releasedOptionForm().FindAllStringSubmatch(line, -1) {
		all = append(all, releasedOption{name: m[1] + m[2], shortest: m[1], shorthand: m[3]})
	}
	return all
}

// expandOption returns the option that typed stands for: the one of that name, else the one
// that it stood for in a release, else the only one that begins with it. If there is none, it
// returns typed.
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
