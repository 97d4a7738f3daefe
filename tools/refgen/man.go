package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/tools/help"
)

const exitSection = "EXIT STATUS"

func nameManPage(program *cobra.Command) (name, section string) {
	if program.Name() == "devcluster" {
		return program.Name(), "1"
	}
	return strings.ReplaceAll(program.CommandPath(), " ", "-"), "8"
}

func buildManPage(src source, program *cobra.Command, all []*cobra.Command) *page {
	name, section := nameManPage(program)
	p := &page{path: "man/" + name + "." + section + ".rst"}
	p.addTitle(name, "=")
	p.addTitle(program.Short, "-")
	p.addBlock(":Manual section: " + section + "\n:Manual group: Rolekey")
	p.addBlock(generatedNote)

	p.addHeading("SYNOPSIS", "=")
	p.addUsage(program)
	p.addHeading("DESCRIPTION", "=")
	p.requireText(entry{name, help.FindDescription(program.CommandPath())})
	p.addText(help.FindDescription(program.CommandPath()))
	p.addExamples(program)

	p.addHeading("OPTIONS", "=")
	p.addOptions(program)
	p.addCommands(program)
	if name == "gnt-cluster" {
		p.addHeading("SETTINGS", "=")
		for _, e := range p.describeSettings(src) {
			p.addDefinition(entry{"--" + e.name, e.text}, "")
		}
	}

	p.addSections(program)
	p.addSeeAlso(program, all)
	return p
}

// addCommands adds the COMMANDS section of a man page: an overview of program's subcommands, grouped by
// task, and then a subsection for each.
func (p *page) addCommands(program *cobra.Command) {
	groups := help.ListGroups(program)
	if len(groups) == 0 {
		return
	}

	p.addHeading("COMMANDS", "=")
	for _, g := range groups {
		var links []string
		for _, c := range g.Commands {
			links = append(links, "`"+c.Name()+"`_")
		}
		p.addBlock(g.Title + "\n" + wrapWords("    ", strings.Join(links, ", ")))
	}

	for _, c := range listCommands(program) {
		p.addHeading(strings.TrimPrefix(c.CommandPath(), program.CommandPath()+" "), "-")
		p.addUsage(c)
		p.requireText(entry{c.CommandPath(), c.Short})
		p.addText(makeSentence(c.Short))
		p.addText(help.FindDescription(c.CommandPath()))
		if len(c.Aliases) > 0 {
			p.addText(`Also available as "` + strings.Join(c.Aliases, `" or "`) + `".`)
		}
		p.addOptions(c)
		p.addExamples(c)
	}
}

// listCommands returns the visible subcommands of parent, at any depth, in the order in which --help
// lists them.
func listCommands(parent *cobra.Command) (all []*cobra.Command) {
	for _, g := range help.ListGroups(parent) {
		for _, c := range g.Commands {
			all = append(append(all, c), listCommands(c)...)
		}
	}
	return all
}

func (p *page) addUsage(c *cobra.Command) { p.addBlock("``" + help.FormatUsage(c) + "``") }

func (p *page) addOptions(c *cobra.Command) {
	for _, o := range help.ListOptions(c.LocalFlags()) {
		p.addDefinition(entry{o.Form, o.Text}, "")
	}
}

func (p *page) addExamples(c *cobra.Command) {
	if examples := help.FormatExamples(c); examples != "" {
		p.addBlock("Examples::\n\n" + strings.TrimRight(examples, "\n"))
	}
}

// addSections adds the extra man page sections that package help defines for program. If EXIT
// STATUS is not among them, it also adds the standard list of exit statuses.
func (p *page) addSections(program *cobra.Command) {
	var titles []string
	for _, e := range help.ListDescriptions() {
		if e.Command == program.CommandPath() && e.Section != "" {
			p.addHeading(e.Section, "=")
			p.addText(e.Text)
			titles = append(titles, e.Section)
		}
	}

	if slices.Contains(titles, exitSection) {
		return
	}
	p.addHeading(exitSection, "=")
	if program.Name() == "devcluster" {
		p.addExitCodes(help.DevclusterExitCodes)
	} else {
		p.addExitCodes(help.ExitCodes)
	}
}

func (p *page) addSeeAlso(program *cobra.Command, all []*cobra.Command) {
	var links []string
	for _, other := range all {
		if name, section := nameManPage(other); other != program && section == "8" {
			links = append(links, "`"+name+"(8) <"+name+".8.rst>`__")
		}
	}
	p.addHeading("SEE ALSO", "=")
	p.addBlock(wrapWords("", strings.Join(links, ", ")))
	p.addText("The manual, which begins at docs/index.rst, is installed below /usr/share/doc/rolekey.")
}
