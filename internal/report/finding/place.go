package finding

import (
	"cmp"

	"rolekey/internal/safetext"
)

// PlaceRemedies returns a copy of remedies in which every command is one that r can run as it stands.
// The copy is for display only.
//
// A cluster command gets r.Options if r.Route accepts it. Otherwise it becomes a command for the master,
// without these options, and so do the cluster commands that continue it.
func (r Reader) PlaceRemedies(remedies []Remedy) (placed []Remedy) {
	isOnMaster := false
	for _, remedy := range remedies {
		remedy = correctStoredUnlock(remedy)
		isOnMaster = isOnMaster && remedy.IsContinuation()

		switch {
		case remedy.Where != Cluster || remedy.Command == "":
		case isOnMaster || !r.Accepts(remedy.Command):
			isOnMaster = true
			remedy.Where = Node
			remedy.Node = cmp.Or(r.Master, "the master")
		default:
			remedy.Command = r.FormatCommand(remedy.Command)
		}

		if r.Route.BesideGaneti {
			remedy.Condition = ExpandCommandNames(remedy.Condition)
			remedy.Command = ExpandCommandNames(remedy.Command)
			remedy.Advice = ExpandCommandNames(remedy.Advice)
		}
		placed = append(placed, remedy)
	}
	return placed
}

// Accepts reports whether r can run a cluster command without going to the master.
func (r Reader) Accepts(command string) bool {
	return r.Route.Accepts(ParseCommandLine(command).FindNeed())
}

// FormatCommand returns a cluster command with r.Options. If r.Route does not accept the command, it is
// for the master, and is returned unchanged.
func (r Reader) FormatCommand(command string) string {
	if !r.Accepts(command) {
		return command
	}
	for _, option := range r.Options {
		command += " " + safetext.QuoteWord(option)
	}
	return command
}

// correctStoredUnlock returns the remedy of AdviseUnlock in place of the cluster command "gnt-cluster
// unlock NODE", which the jobs of releases up to 0.8.0 store. That command works neither on the master
// nor over a connection to it. Other remedies are returned unchanged.
func correctStoredUnlock(r Remedy) Remedy {
	call := ParseCommandLine(r.Command)
	if r.Where == Cluster && call.Is("gnt-cluster unlock") && len(call.Options) == 0 {
		return AdviseUnlock(call.Words[2:]...)
	}
	return r
}
