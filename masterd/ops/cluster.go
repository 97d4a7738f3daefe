package ops

import (
	"rolekey/cluster"
	"rolekey/cluster/settings"
	"rolekey/masterd/hooks"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// NoRequest is the request of an operation without parameters.
type NoRequest struct{}

// describeMasterHook returns a Job.Hook function that runs the named hook only on the master.
func describeMasterHook[R any](hook string) func(*state.State, R, *state.Node) hooks.Op {
	return func(s *state.State, _ R, _ *state.Node) hooks.Op { return hooks.OnMaster(s, hook) }
}

// ClusterSetParams is the job that changes the cluster's settings. roles.CheckParams decides which
// settings may be changed over the remote API.
var ClusterSetParams = declare(Job[wire.ClusterModify]{
	Info: Info{
		ID:       opcode.ClusterSetParams,
		Needs:    Needs{Permission: cluster.PermissionWrite},
		OverRAPI: true,
		Revokes:  opcode.Request.IsRevocation,
		Traits:   InForce,
	},
	Raise: func(m wire.ClusterModify) Needs { return Needs{Level: settings.FindLevel(&m)} },
	Hook:  describeMasterHook[wire.ClusterModify](rpc.HookClusterModify),
})

// ClusterRename is the job that renames the cluster.
var ClusterRename = declare(Job[wire.ClusterRename]{
	Info:  Info{ID: opcode.ClusterRename, Needs: Needs{Permission: cluster.PermissionAdmin}, OverRAPI: true, Traits: InForce},
	About: func(r wire.ClusterRename) string { return string(r.Name) },
	Hook: func(s *state.State, r wire.ClusterRename, _ *state.Node) hooks.Op {
		return addNewName(hooks.OnMaster(s, rpc.HookClusterRename), string(r.Name))
	},
	Unreadable: "The new name of the cluster is not valid",
})

// ClusterRedistConf is the job that delivers the map and the roster to all nodes again.
var ClusterRedistConf = declare(Job[wire.Redistribute]{
	Info: Info{ID: opcode.ClusterRedistConf, Needs: Needs{Permission: cluster.PermissionWrite}, OverRAPI: true},
})

// ClusterVerify is the job that checks the cluster and, on request, repairs it. It declares no Hook,
// because its hook runs as one of the checks.
var ClusterVerify = declare(Job[wire.Verify]{
	Info: Info{ID: opcode.ClusterVerify, Needs: Needs{Permission: cluster.PermissionWrite}, OverRAPI: true, Traits: Yields | CompletesLater},
	Raise: func(v wire.Verify) (n Needs) {
		if v.Repair {
			n.Permission = cluster.PermissionAdmin
		}
		return n
	},
})

// ClusterGrants is the job that waits until the nodes have applied a change of the grants. The change
// itself is committed before the job is submitted.
var ClusterGrants = declare(Job[opcode.Grants]{
	Info: Info{ID: opcode.ClusterGrants, Needs: Needs{Permission: cluster.PermissionAdmin}, OverRAPI: true, ForGanetiSync: true},
})
