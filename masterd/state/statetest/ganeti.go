package statetest

import (
	"rolekey/cluster"
	"rolekey/masterd/state"
)

// GanetiUUID is the UUID of the Ganeti that tests adopt.
const GanetiUUID = "7d0f3c52-6c1e-4f0b-9b57-2f6f4f3a9e10"

// GanetiParams returns the settings with which a cluster can adopt a Ganeti in a mode.
func GanetiParams(mode cluster.GanetiMode) state.ParamsChange {
	reach := cluster.ReachCandidates
	if mode == cluster.GanetiPeopleOnly {
		reach = cluster.ReachNone
	}
	return state.ParamsChange{Params: state.ParamsPatch{CandidatePoolSize: new(1), SSHReach: &reach}}
}

// GanetiRoles returns a configuration of Ganeti with the nodes of these numbers.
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
