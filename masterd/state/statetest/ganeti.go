package statetest

import (
	"rolekey/cluster"
	"rolekey/masterd/state"
)

// GanetiUUID is the UUID of the Ganeti cluster that tests adopt.
const GanetiUUID = "7d0f3c52-6c1e-4f0b-9b57-2f6f4f3a9e10"

// GanetiParams returns the change of settings that a cluster needs before it can adopt a Ganeti cluster
// in the given mode.
func GanetiParams(mode cluster.GanetiMode) state.ParamsChange {
	reach := cluster.ReachCandidates
	if mode == cluster.GanetiPeopleOnly {
		reach = cluster.ReachNone
	}
	return state.ParamsChange{Params: state.ParamsPatch{CandidatePoolSize: new(1), SSHReach: &reach}}
}

// GanetiRoles returns the command body that stores a Ganeti configuration with the given serial number.
// candidates and regular are the numbers of the test nodes that have these roles.
func GanetiRoles(serial int64, candidates []int, regular ...int) state.GanetiRoles {
	roles := state.GanetiRoles{UUID: GanetiUUID, Serial: serial}
	for _, i := range candidates {
		roles.Candidates = append(roles.Candidates, Name(i))
	}
	for _, i := range regular {
		roles.Regular = append(roles.Regular, Name(i))
	}
	return roles
}
