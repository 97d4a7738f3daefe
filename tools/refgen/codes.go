package main

import (
	"strconv"

	"rolekey/cluster"
	"rolekey/tools/help"
)

func buildExitCodes() *page {
	p := startReference("exit-codes", "Exit statuses", `Rolekey's commands use these exit statuses. Where a
command gives a status a more specific meaning, its help says so.`)
	p.addExitCodes(help.ExitCodes)
	p.addText(`After status 3, the cluster keeps delivering the change, and the output says whether you
must do anything. To see whether the change has reached all nodes, run "gnt-cluster status".`)
	return p
}

func (p *page) addExitCodes(codes []help.ExitCode) {
	for _, c := range codes {
		p.addDefinition(entry{strconv.Itoa(c.Code), c.Meaning}, "")
	}
}

func buildErrorCodes(src source) *page {
	p := startReference("error-codes", "Error codes", `When a daemon refuses a request, it gives one of these
codes. They appear in HTTP error responses, in --json output, in the audit log, and in the field
"reason" of the log message "rpc refused". Scripts can rely on the codes, but not on the messages.`)
	for _, e := range p.requireEntries(src.listConstants("cluster", "Code")) {
		p.addDefinition(e, "HTTP "+strconv.Itoa(cluster.Code(e.name).HTTPStatus()))
	}
	return p
}

func buildReasons(src source) *page {
	p := startReference("remaining-reasons", "Reasons for remaining access", `Remaining access is a revoked key,
certificate or secret that may still work somewhere. Each entry that "gnt-cluster remaining" lists has
one of these reasons. You can dismiss an entry with "gnt-cluster remaining dismiss", which takes it off the list but does not
end the access. For the procedure, see docs/remaining-access.rst#close-remaining-access.`)
	p.addDefinitions(src.listConstants("internal/report/remaining", "Reason"))
	return p
}
