package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// checkReleasedOptions tries all released forms of all options, after change has altered each
// command.
func checkReleasedOptions(t *testing.T, change func(*cobra.Command)) {
	t.Helper()
	options := 0
	visitParsers(change, func(c *cobra.Command) {
		for _, o := range parseReleasedOptions(c.CommandPath()) {
			options++
			var words []string
			for n := len(o.shortest); n <= len(o.name); n++ {
				words = append(words, "--"+o.name[:n])
			}
			if o.shorthand != "" {
				words = append(words, "-"+o.shorthand)
			}
			for _, word := range words {
				if got := parseOption(c, word); got != o.name {
					t.Errorf("%s %s was released as --%s, and is %q", c.CommandPath(), word, o.name, got)
				}
			}
		}
	})
	if want := strings.Count(releasedOptions, "["); options != want || want == 0 {
		t.Errorf("%d of %d released options were tried: a command is gone, or has commands below it", options, want)
	}
}

// TestReleasedAbbreviations fails for a new option whose whole name or shorthand stood for
// another option in a release. Give the new one another name.
func TestReleasedAbbreviations(t *testing.T) {
	checkReleasedOptions(t, func(*cobra.Command) {})
}

// TestAbbreviationsSurviveNewOptions gives each option a rival that begins with its whole name.
func TestAbbreviationsSurviveNewOptions(t *testing.T) {
	checkReleasedOptions(t, func(c *cobra.Command) {
		for _, o := range parseReleasedOptions(c.CommandPath()) {
			c.Flags().Bool(o.name+"-rival", false, "")
		}
	})
}

func TestExpandOption(t *testing.T) {
	names := []string{"status", "state", "submit", "sum", "step"}
	released := []releasedOption{{name: "status", shortest: "st"}, {name: "submit", shortest: "su"}}
	for typed, want := range map[string]string{
		"st": "status", "stat": "status", "su": "submit", // as released
		"state": "state", "ste": "step", "sum": "sum", // new options
		"s": "s", "x": "x", "statuses": "statuses", // ambiguous or unknown
	} {
		if got := expandOption(typed, names, released); got != want {
			t.Errorf("--%s is --%s, want --%s", typed, got, want)
		}
	}
}
