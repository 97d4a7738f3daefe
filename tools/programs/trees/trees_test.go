package trees

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rolekey/internal/report/finding"
	"rolekey/tools/cli"
	"rolekey/tools/help"
)

func listCommands() []*cobra.Command {
	all := BuildAll()
	for _, program := range all {
		if program.HasSubCommands() {
			program.InitDefaultCompletionCmd()
		}
	}
	for i := 0; i < len(all); i++ {
		all = append(all, all[i].Commands()...)
	}
	return all
}

func TestEveryPageFitsAndUsesTheManualsWords(t *testing.T) {
	private := regexp.MustCompile(`(?i)folder|admission string|by itself|feature level \d`)
	for _, c := range listCommands() {
		for line := range strings.SplitSeq(finding.ExpandCommandNames(help.FormatPage(c)), "\n") {
			if utf8.RuneCountInString(line) > help.Width || private.MatchString(line) {
				t.Errorf("%s: %q", c.CommandPath(), line)
			}
		}
	}
}

func TestEveryValueHasAName(t *testing.T) {
	named := regexp.MustCompile(`^[A-Z=]*$|\|`)
	for _, c := range listCommands() {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if name := help.NameValue(f); !f.Hidden && !named.MatchString(name) {
				t.Errorf("%s --%s takes a %q", c.CommandPath(), f.Name, name)
			}
		})
	}
}

// TestLongListsAreGrouped fails for a new command until package help gives it a group.
func TestLongListsAreGrouped(t *testing.T) {
	for _, c := range listCommands() {
		groups := help.ListGroups(c)
		for _, g := range groups {
			if len(g.Commands) == 0 || len(g.Commands) > 6 || g.Title == help.DefaultGroup && len(groups) > 1 {
				t.Errorf("%s: group %q has %d commands", c.CommandPath(), g.Title, len(g.Commands))
			}
		}
	}
}

func TestFoldedExamplesKeepTheirWords(t *testing.T) {
	noise := regexp.MustCompile(` # .*|\\\n`)
	split := func(text string) []string { return strings.Fields(noise.ReplaceAllString(text, "")) }
	for _, c := range listCommands() {
		if got := help.FormatExamples(c); !slices.Equal(split(got), split(c.Example)) {
			t.Errorf("%s:\n%s", c.CommandPath(), got)
		}
	}
}

func TestExitCodesAreExplained(t *testing.T) {
	want := []int{cli.ExitOK, cli.ExitFailed, cli.ExitPending, cli.ExitNoQuorum, cli.ExitNoCluster, cli.ExitNotMaster, cli.ExitDeclined, cli.ExitUnknownField}
	if !slices.EqualFunc(help.ExitCodes, want, func(c help.ExitCode, code int) bool { return c.Code == code }) {
		t.Errorf("%v, want %v", help.ExitCodes, want)
	}
}

func TestHelpNamesEffectsOutsideTheCluster(t *testing.T) {
	pages := map[string]string{}
	for _, c := range listCommands() {
		pages[c.CommandPath()] = strings.Join(strings.Fields(help.FormatPage(c)), " ")
	}

	for command, want := range map[string]string{
		"gnt-cluster rename": "NEWNAME.known_hosts",
		"gnt-cluster modify": "Give the new CA certificate",
	} {
		if !strings.Contains(pages[command], want) {
			t.Errorf("the help of %s lacks %q", command, want)
		}
	}
}

func TestHelpSaysWhereTheDocsAre(t *testing.T) {
	for _, c := range listCommands() {
		if c.CommandPath() == "gnt-node" && strings.Contains(help.FormatPage(c), "installed under /usr/share/doc/rolekey") {
			return
		}
	}
	t.Error("the help of gnt-node does not say where docs/ is installed")
}
