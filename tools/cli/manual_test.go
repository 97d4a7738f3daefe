package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// manual is the man page of a program: the text about each command, and what all have in
// common.
type manual struct {
	commands map[string]string
	common   string
}

// listed matches a command in a list, as in the manual of gnt-job.
var listed = regexp.MustCompile(`(?m)^\*\*gnt-job ([a-z-]+)\*\*`)

func readManual(t *testing.T, program string) manual {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "man", program+".8.rst"))
	if err != nil {
		t.Fatal(err)
	}
	m := manual{commands: map[string]string{}}
	title := ""
	lines := strings.Split(string(text), "\n")
	for i, line := range lines {
		next := lines[min(i+1, len(lines)-1)]
		switch begin := listed.FindStringSubmatch(line); {
		case begin != nil:
			title = begin[1]
		case strings.HasPrefix(next, "---"):
			title = line
		case strings.HasPrefix(next, "==="):
			title = ""
		}
		if title == "" {
			m.common += line + "\n"
			continue
		}
		for name := range strings.SplitSeq(title, ", ") {
			m.commands[name] += line + "\n"
		}
	}
	return m
}

var option = regexp.MustCompile(`--[a-z][a-z-]+`)

// TestManualsTellEveryOption: each command is in the manual of its program with all its
// options, and the manuals name no option that does not exist.
func TestManualsTellEveryOption(t *testing.T) {
	exist := []string{"--yes"} // of noded leave
	told := map[string][]string{}
	for name, p := range map[string]Program{"gnt-cluster": Cluster, "gnt-node": Node, "gnt-job": Job} {
		m := readManual(t, name)
		a := &app{}
		program := p(a)
		a.prepareProgram(program)
		for _, c := range program.Commands() {
			if c.Name() == "help" || c.Name() == "completion" {
				continue
			}
			if m.commands[c.Name()] == "" {
				t.Errorf("%s is in no section of the manual", c.CommandPath())
			}
			in := options(m.commands[c.Name()] + m.common)
			told[c.CommandPath()] = in
			for _, f := range flagsBelow(c) {
				exist = append(exist, "--"+f.Name)
				if !f.Hidden && !slices.Contains(in, "--"+f.Name) {
					t.Errorf("the manual does not tell --%s of %s", f.Name, c.CommandPath())
				}
			}
		}
	}
	for command, in := range told {
		for _, o := range in {
			if !slices.Contains(exist, o) && o != "--help" && o != "--version" {
				t.Errorf("the manual of %s names %s, which no command has", command, o)
			}
		}
	}
}

func options(text string) []string { return option.FindAllString(text, -1) }

// flagsBelow returns the flags of a command and of those below it.
func flagsBelow(c *cobra.Command) (all []*pflag.Flag) {
	c.InheritedFlags()
	c.Flags().VisitAll(func(f *pflag.Flag) { all = append(all, f) })
	for _, below := range c.Commands() {
		all = append(all, flagsBelow(below)...)
	}
	return all
}
