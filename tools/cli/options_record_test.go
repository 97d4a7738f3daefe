package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// tests/upgrade/released.sh copies this file into the source of a release, so it uses nothing
// that a release lacks.

// visitParsers calls visit for each command that has none below it, when it is ready to parse
// its options. change may alter the command first.
func visitParsers(change, visit func(*cobra.Command)) {
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		for _, below := range c.Commands() {
			walk(below)
		}
		if !c.HasSubCommands() {
			change(c)
			allowAbbreviations(c.Root(), strings.Fields(c.CommandPath())[1:])
			visit(c)
		}
	}
	for _, build := range []Program{Cluster, Node, Job} {
		a := &app{}
		program := build(a)
		a.prepareProgram(program)
		walk(program)
	}
}

// parseOption returns the name of the option that a command sets when it is given word, or "".
func parseOption(c *cobra.Command, word string) (name string) {
	_ = c.Flags().ParseAll([]string{word + "=1"}, func(f *pflag.Flag, _ string) error { // an error leaves name empty
		name = f.Name
		return nil
	})
	return name
}

// TestRecordOptions tries every prefix of every option, and writes what the commands make of
// them to the file that ROLEKEY_RECORD_OPTIONS names.
func TestRecordOptions(t *testing.T) {
	var record strings.Builder
	visitParsers(func(*cobra.Command) {}, func(c *cobra.Command) {
		fmt.Fprintf(&record, "%s:", c.CommandPath())
		c.Flags().VisitAll(func(f *pflag.Flag) { record.WriteString(" " + describeOption(t, c, f)) })
		record.WriteString("\n")
	})
	if path := os.Getenv("ROLEKEY_RECORD_OPTIONS"); path != "" {
		if err := os.WriteFile(path, []byte(record.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// describeOption returns the entry of an option in optionsreleased.txt. It fails the test if
// such an entry cannot describe its abbreviations.
func describeOption(t *testing.T, c *cobra.Command, f *pflag.Flag) string {
	t.Helper()
	least := 0
	for n := 1; n <= len(f.Name); n++ {
		switch means := parseOption(c, "--"+f.Name[:n]) == f.Name; {
		case means && least == 0:
			least = n
		case !means && (least > 0 || n == len(f.Name)):
			t.Errorf("%s: --%s is not --%s", c.CommandPath(), f.Name[:n], f.Name)
		}
	}
	return strings.TrimSuffix(fmt.Sprintf("%s[%s]/%s", f.Name[:least], f.Name[least:], f.Shorthand), "/")
}
