package adopt

import (
	"context"

	"rolekey/cluster"
)

// step is one part of an adoption.
type step struct {
	describe func(*snapshot) string // returns what the step would change, or "" if nothing
	take     func(*run, context.Context) error
	always   bool // run the step even if describe returns ""
}

// listSteps returns the steps of an adoption in order. A new cluster is created without SSH access
// between nodes, so a full adoption first reaches the state of a people-only adoption.
//
// The hooks are installed before Ganeti stops managing keys. Otherwise, if a run were killed between
// these two steps, neither Ganeti nor Rolekey would give keys to a node that Ganeti promotes.
func listSteps(mode cluster.GanetiMode) []step {
	var (
		found    = step{describe: (*snapshot).describeCreation, take: (*run).createCluster}
		join     = step{describe: (*snapshot).describeJoins, take: (*run).joinNodes}
		settings = step{describe: (*snapshot).describeSettings, take: (*run).changeSettings}
		record   = step{describe: (*snapshot).describeRecord, take: (*run).storeRecord}
		roles    = step{describe: (*snapshot).describeRoles, take: (*run).copyRoles, always: true}
		confirm  = step{describe: (*snapshot).describeConfirmation, take: (*run).confirmCandidates}
		admin    = step{describe: (*snapshot).describeAdmin, take: (*run).addAdmin}
		install  = step{describe: (*snapshot).describeInstall, take: (*run).installNodes}
		recheck  = step{describe: func(*snapshot) string { return "" }, take: (*run).checkUnchanged, always: true}
	)

	if mode == cluster.GanetiPeopleOnly {
		return []step{found, join, settings, record, roles, confirm, admin, install, recheck}
	}
	return []step{
		{describe: (*snapshot).describeNodeRecords, take: (*run).storeNodeRecords},
		{describe: (*snapshot).describeOffer, take: (*run).offerOwnKeys},
		found, join, settings, record, roles, confirm, admin,
		{describe: (*snapshot).describeSSH, take: (*run).turnSSHOn},
		{describe: (*snapshot).describeProof, take: (*run).proveLogins, always: true},
		install,
		{describe: (*snapshot).describeFlag, take: (*run).clearFlag},
		recheck,
		{describe: (*snapshot).describeRetirement, take: (*run).retireKeys},
		{describe: (*snapshot).describeWithdrawal, take: (*run).withdrawOwnKeys},
		recheck,
	}
}
