package adopt

import (
	"context"

	"rolekey/cluster"
)

// step is one part of an adoption.
type step struct {
	describe func(*survey) string // what it would change; "": nothing
	take     func(*run, context.Context) error
	always   bool // it is taken although the survey shows nothing to change
}

// listSteps returns the steps in their order. A cluster is founded without keys that open nodes,
// so a full adoption passes through the state of one with people only.
//
// The hooks are installed before Ganeti stops to manage keys. Otherwise a run that is killed
// between the two would leave nobody to give keys to a node that Ganeti promotes.
func listSteps(mode cluster.GanetiMode) []step {
	var (
		found    = step{describe: (*survey).describeFounding, take: (*run).foundCluster}
		join     = step{describe: (*survey).describeJoins, take: (*run).joinNodes}
		settings = step{describe: (*survey).describeSettings, take: (*run).changeSettings}
		record   = step{describe: (*survey).describeRecord, take: (*run).storeRecord}
		roles    = step{describe: (*survey).describeRoles, take: (*run).copyRoles, always: true}
		confirm  = step{describe: (*survey).describeConfirmation, take: (*run).confirmCandidates}
		admin    = step{describe: (*survey).describeAdmin, take: (*run).addAdmin}
		install  = step{describe: (*survey).describeInstall, take: (*run).installNodes}
		recheck  = step{describe: func(*survey) string { return "" }, take: (*run).checkUnchanged, always: true}
	)

	if mode == cluster.GanetiPeopleOnly {
		return []step{found, join, settings, record, roles, confirm, admin, install, recheck}
	}
	return []step{
		{describe: (*survey).describeNodeRecords, take: (*run).storeNodeRecords},
		{describe: (*survey).describeOffer, take: (*run).offerOwnKeys},
		found, join, settings, record, roles, confirm, admin,
		{describe: (*survey).describeSSH, take: (*run).turnSSHOn},
		{describe: (*survey).describeProof, take: (*run).proveLogins, always: true},
		install,
		{describe: (*survey).describeFlag, take: (*run).clearFlag},
		recheck,
		{describe: (*survey).describeRetirement, take: (*run).retireKeys},
		{describe: (*survey).describeWithdrawal, take: (*run).withdrawOwnKeys},
		recheck,
	}
}
