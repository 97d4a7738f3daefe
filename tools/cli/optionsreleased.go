package cli

import (
	_ "embed"
	"regexp"
	"strings"
	"sync"
)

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
