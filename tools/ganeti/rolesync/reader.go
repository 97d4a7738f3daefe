package rolesync

import (
	"fmt"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/tools/ganeti"
)

// describeReader returns the reader of a sync's output, who is root on Ganeti's master. Rolekey's
// master is often another node. The option --on-master reaches that node only if Rolekey manages the
// SSH keys of the nodes, and only from one of its candidates.
func describeReader(cfg ganeti.Config, v View) finding.Reader {
	r := finding.Reader{Master: string(v.Master), Route: finding.Route{BesideGaneti: true}}
	switch {
	case v.Master == cfg.Master:
	case v.Record.Mode == cluster.GanetiFull && v.FindMember(cfg.Master).Candidate:
		r.Route.Way = finding.WaySSH
		r.Options = []string{"--on-master"}
	default:
		r.Route.Way = finding.WayNone
	}
	return r
}

// FormatCommand returns a cluster command for the end of a line of a sync's output. If Rolekey's master
// is not Ganeti's, the command has --on-master, or follows the name of the node on which to run it.
func FormatCommand(cfg ganeti.Config, v View, command string) string {
	return textform.FormatRemedies(describeReader(cfg, v).PlaceRemedies([]finding.Remedy{finding.RunInCluster(command)}))
}

// formatJobCommand returns the command "rolekey job VERB ID", as FormatCommand does.
func (r *run) formatJobCommand(verb string, id int64) string {
	return FormatCommand(r.cfg, r.view, fmt.Sprintf("rolekey job %s %d", verb, id))
}
