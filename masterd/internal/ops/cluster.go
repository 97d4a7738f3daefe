package ops

import (
	"rolekey/cluster"
	"rolekey/internal/settings"
	"rolekey/masterd/hooks"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// NoRequest is the request of an operation without parameters.
type NoRequest struct{}

// describeMasterHook returns the description of a hook that runs on the master alone.
func describeMasterHook[R any](hook string) func(*state.State, R, *state.Node) hooks.Op {
	return func(s *state.State, _ R, _ *state.Node) hooks.Op { return hooks.OnMaster(s, hook) }
}

// ClusterSetParams changes the cluster's settings. roles.CheckParams decides which of them RAPI
// may set.
var ClusterSetParams = declare(Job[wire.ClusterModify]{
	Info: Info{
		ID:       opcode.ClusterSetParams,
		Needs:    Needs{state.LevelSettings, cluster.PermissionWrite},
		OverRAPI: true,
		Revokes:  opcode.Request.IsRevocation,
		Traits:   InForce,
	},
	Raise: func(m wire.ClusterModify) Needs { return Needs{Level: settings.FindLevel(&m)} },
	Hook:  describeMasterHook[wire.ClusterModify](rpc.HookClusterModify),
})

// ClusterRename gives the cluster another name.
var ClusterRename = declare(Job[wire.ClusterRename]{
	Info:  Info{ID: opcode.ClusterRename, Needs: Needs{state.LevelSettings, cluster.PermissionAdmin}, OverRAPI: true, Traits: InForce},
	About: func(r wire.ClusterRename) string { return string(r.Name) },
	Hook: func(s *state.State, r wire.ClusterRename, _ *state.Node) hooks.Op {
		return addNewName(hooks.OnMaster(s, rpc.HookClusterRename), string(r.Name))
	},
	Unreadable: "The new name of the cluster is not valid",
})

// ClusterRedistConf delivers map and roster to all nodes again.
var ClusterRedistConf = declare(Job[wire.Redistribute]{
	Info: Info{ID: opcode.ClusterRedistConf, Needs: Needs{state.LevelSettings, cluster.PermissionWrite}, OverRAPI: true},
})

// ClusterVerify checks the cluster, and repairs it on request. Its hook is one of the checks.
var ClusterVerify = declare(Job[wire.Verify]{
	Info: Info{ID: opcode.ClusterVerify, Needs: Needs{1, cluster.PermissionWrite}, OverRAPI: true, Traits: Yields | CompletesLater},
	Raise: func(v wire.Verify) (n Needs) {
		if v.Repair {
			n.Permission = cluster.PermissionAdmin
		}
		if v.DryRun {
			n.Level = state.LevelSettings
		}
		return n
	},
})

// ClusterGrants waits until the nodes have a change of the grants, which is committed already.
var ClusterGrants = declare(Job[opcode.Grants]{
	Info: Info{ID: opcode.ClusterGrants, Needs: Needs{state.LevelGrants, cluster.PermissionAdmin}, OverRAPI: true, ForGanetiSync: true},
})
