package help

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// The columns in which the descriptions of commands and options begin.
const (
	commandColumn = 20
	optionColumn  = 28
)

// FormatPage returns the help page of cmd. The subcommands and examples come last, so that they stay
// visible when a long page scrolls.
func FormatPage(cmd *cobra.Command) string {
	description := FindDescription(cmd.CommandPath())
	if cmd.HasParent() && cmd.Parent().Name() == "completion" {
		description = "Prints the script to standard output. Load it from your shell's startup file, or save it in the shell's directory for completions."
	}
	if strings.Contains(description, "docs/") {
		description = strings.TrimRight(description, "\n") + "\n\nThe files in docs/ are installed under /usr/share/doc/rolekey on each node."
	}

	parts := []string{
		wrapText("", cmd.Short+".", 0),
		addTitle("Usage", wrapText("  ", FormatUsage(cmd), 6)),
		addTitle("Aliases", wrapText("  ", strings.Join(cmd.Aliases, ", "), 2)),
		reflowParagraphs(description),
		addTitle("Options", formatOptions(ListOptions(cmd.LocalFlags()))),
		formatInherited(cmd),
	}

	for _, g := range ListGroups(cmd) {
		parts = append(parts, addTitle(g.Title, formatCommands(g.Commands)))
	}
	builtIn := slices.DeleteFunc(listVisible(cmd), func(c *cobra.Command) bool { return !isBuiltIn(c) })
	parts = append(parts, addTitle("Help", formatCommands(builtIn)), addTitle("Examples", FormatExamples(cmd)))

	if cmd.HasSubCommands() {
		parts = append(parts, "Add --help to a command for its description and options.\n"+
			"Run '"+cmd.Root().CommandPath()+" help "+exitCodesTopic+"' for the exit statuses.\n")
	}

	return strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), "\n")
}

// FormatUsage returns the synopsis of a command, in one line.
func FormatUsage(cmd *cobra.Command) string {
	_, args, _ := strings.Cut(cmd.Use, " ")
	switch {
	case cmd.HasSubCommands():
		return cmd.CommandPath() + " [COMMAND] [OPTIONS]"
	case len(ListOptions(cmd.LocalFlags())) == 0:
		return strings.TrimSpace(cmd.CommandPath() + " " + args)
	}
	return strings.TrimSpace(cmd.CommandPath() + " [OPTIONS] " + args)
}

func addTitle(title, body string) string {
	if body == "" {
		return ""
	}
	return title + ":\n" + body
}

func formatCommands(commands []*cobra.Command) (text string) {
	for _, c := range commands {
		text += formatEntry(c.Name(), c.Short, commandColumn)
	}
	return text
}

func formatOptions(options []Option) (text string) {
	for _, o := range options {
		if strings.HasPrefix(o.Form, "--") {
			o.Form = "    " + o.Form
		}
		text += formatEntry(o.Form, o.Text, optionColumn)
	}
	return text
}

// formatInherited returns the "Global options" section of cmd's help page. It lists the inherited
// options without descriptions, which are on the program's top-level help page.
func formatInherited(cmd *cobra.Command) string {
	var forms []string
	for _, o := range ListOptions(cmd.InheritedFlags()) {
		forms = append(forms, "["+o.Form+"]")
	}
	return addTitle("Global options (see '"+cmd.Root().CommandPath()+" --help')", wrapWords("  ", forms, 2, ""))
}
