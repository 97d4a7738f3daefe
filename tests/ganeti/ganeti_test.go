package ganeti

import (
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

// TestAdoptDemoteRelease is the shortest path from an adoption to the release.
func TestAdoptDemoteRelease(t *testing.T) {
	suite.Require(t, suite.Systems)
	runSteps(t, machines.Debian12, 0,
		step{"adopt", (*world).adopt},
		step{"demote", (*world).replaceCandidate},
		step{"release", (*world).release},
	)
}

// TestOperations: Ganeti's administrators work as they did, and Rolekey follows.
func TestOperations(t *testing.T) {
	onBothReleases(t, 1,
		step{"dry run", (*world).adoptDry},
		step{"killed adoption", (*world).adoptKilled},
		step{"wrong machine", (*world).refuseWrongMachine},
		step{"command copyfile console", (*world).reachNodes},
		step{"instances", (*world).moveInstance},
		step{"renew-crypto", (*world).renewCrypto},
		step{"offline and readd", (*world).readdNode},
		step{"upgrade", (*world).upgrade},
		step{"new node", (*world).addNode},
		step{"removed node", (*world).removeNode},
		step{"release", (*world).releaseAfterRemoval},
		step{"keys of Ganeti", (*world).manageOwnKeys},
	)
}

// TestRoles: a demotion takes effect however it is made, and whatever is out of order. Until it does,
// Ganeti's command and both status commands say so.
func TestRoles(t *testing.T) {
	onBothReleases(t, 0,
		step{"adopt", (*world).adoptWithAdmin},
		step{"rolling reboot", (*world).rebootInTurn},
		step{"repaired node", (*world).promoteRepairedNode},
		step{"node down", (*world).demoteWithNodeDown},
		step{"voter down", (*world).demoteWithVoterDown},
		step{"demotion by root", (*world).demoteInRolekey},
		step{"own key", (*world).demoteWithOwnKey},
		step{"simultaneous commands", (*world).demoteBesideAnotherCommand},
		step{"release and adopt", (*world).releaseAndAdopt},
		step{"demotion by command", (*world).demoteByCommand},
		step{"demotion by RAPI", (*world).demoteByRAPI},
		step{"stale certificates", (*world).repairStaleCertificates},
		step{"no majority", (*world).demoteWithoutMajority},
		step{"failover of Rolekey", (*world).failRolekeyOver},
		step{"failover of Ganeti", (*world).failGanetiOver},
		step{"reboot", (*world).reboot},
		step{"removed node", (*world).demoteAfterRemoval},
		step{"release and leave", (*world).releaseAndLeave},
	)
}

// TestSettings: both kinds of adoption, and the settings that change how root logs in.
func TestSettings(t *testing.T) {
	onBothReleases(t, 0,
		step{"people only", (*world).adoptPeopleOnly},
		step{"adopt", (*world).adopt},
		step{"refused settings", (*world).refuseSettings},
		step{"authorize by command", (*world).authorizeByCommand},
		step{"keys in the agent", (*world).keepKeysInAgent},
		step{"autolock", (*world).lockCandidates},
		step{"release without majority", (*world).releaseWithoutMajority},
	)
}

// onBothReleases runs steps with Ganeti 3.0 of Debian 12, and with that of Debian 13.
func onBothReleases(t *testing.T, spares int, steps ...step) {
	t.Helper()
	suite.Require(t, suite.Systems)
	for _, system := range []machines.System{machines.Debian12, machines.Debian13} {
		t.Run(system.Name, func(t *testing.T) { runSteps(t, system, spares, steps...) })
	}
}
