package main

import (
	"maps"
	"slices"
	"strings"

	"rolekey/internal/report/catalog"
)

func buildFindings(src source) *page {
	p := startReference("findings", "Finding codes", `A finding is a problem, warning or notice that a command
reports. With --json, commands list them in the field "findings". Scripts can rely on a finding's "code",
"severity" and "subjects", but not on its text. If a command's job succeeds but has findings, the command
exits with status 3. Findings whose field "advisory" is true do not cause this status.

Three families of codes are described elsewhere:

- The health conditions of a node, such as "unreachable", are in docs/monitoring.rst#health.
- "remaining-REASON" reports remaining access; see docs/reference/remaining-reasons.rst.
- "check-NAME" comes from one of the checks that "noded check --help" lists.`)
	p.addHeading("Error codes of verify", "=")
	p.addText(`"gnt-cluster verify --error-codes" prints these codes, and its option --ignore-errors accepts them.`)
	codes := p.requireEntries(src.listConstants("masterd/rapi/wire", "GanetiCode"))
	for _, v := range src.listValues("masterd/rapi/wire") {
		if strings.HasPrefix(v.name, "Code") {
			codes = append(codes, entry{readString(v.expr), v.comment})
		}
	}
	p.addDefinitions(sortEntries(codes))
	p.addCatalog(src, catalog.Topics)
	return p
}

// addCatalog adds a section to the page for each topic of the catalog of finding codes. It records an
// error unless the catalog describes exactly the codes that src uses.
func (p *page) addCatalog(src source, topics []catalog.Topic) {
	reported := findReportedCodes(src)
	for _, condition := range src.listConstants("masterd/health", "Condition") {
		delete(reported, condition.name)
	}

	// The reasons of remaining access have a page of their own.
	maps.DeleteFunc(reported, func(name string, _ bool) bool { return strings.HasPrefix(name, "remaining-") })

	for _, topic := range topics {
		p.addHeading(topic.Title, "=")
		for _, code := range slices.Sorted(maps.Keys(topic.Meanings)) {
			name := string(code)
			if !reported[name] {
				p.reportDefect(name + " is never reported, or is described twice")
			}
			delete(reported, name)
			p.addDefinition(entry{name, topic.Meanings[code]}, "")
		}
	}

	for _, name := range slices.Sorted(maps.Keys(reported)) {
		p.reportDefect(name + " has no description in internal/report/catalog")
	}
}
