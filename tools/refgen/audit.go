package main

func buildAuditEvents(src source) *page {
	p := startReference("audit-events", "Audit events", `Each line of an audit log is a JSON object that
records one event. For the location of the logs and for examples, see docs/audit.rst.`)

	p.addHeading("Fields", "=")
	p.addText(`Every line has "time", "node", "daemon", "act" and "outcome". Other fields appear when they have a value.`)
	p.addDefinitions(src.listFields("internal/report/audit", "Line", "json"))

	group := ""
	for _, v := range src.listValues("internal/report/audit") {
		if v.typeName != "Act" {
			continue
		}

		if v.group != group {
			group = v.group
			p.addHeading(group, "=")
		}
		p.addDefinition(entry{readString(v.expr), v.comment}, "")
	}
	return p
}
