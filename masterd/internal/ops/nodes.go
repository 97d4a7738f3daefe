package ops

import (
	"maps"
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/hooks"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// NodeRequest names the node of an operation.
type NodeRequest struct {
	Node string `json:"node_name"` // name or UUID
}

func (r NodeRequest) nameNode() string { return r.Node }

// NodeModifyRequest changes the role of a node, or its addresses.
type NodeModifyRequest struct {
	NodeRequest
	wire.NodeModify
	// RoleRegular marks a request of the route that sets the role "regular", which may promote a
	// drained or offline node. No body of a request has this member.
	RoleRegular bool `json:"role_regular,omitempty"`
	// NoPromote names nodes that AutoPromote must not choose, because the same command demotes them.
	NoPromote []string `json:"no_promote,omitempty"`
}

// NodeSetParams changes the role of a node, or its addresses. Promotions and demotions are such jobs.
// Package nodeops carries it out.
var NodeSetParams = declare(Job[NodeModifyRequest]{
	Info: Info{
		ID:            opcode.NodeSetParams,
		Needs:         Needs{1, cluster.PermissionWrite},
		OverRAPI:      true,
		ForGanetiSync: true,
		Revokes:       opcode.Request.IsRevocation,
		Traits:        InForce,
		Denied:        cluster.Errorf(cluster.CodeForbidden, "changing where a node is needs the permission admin"),
	},
	Raise: func(r NodeModifyRequest) Needs {
		// A new address or port redirects root's ssh on every node, so it needs a higher permission.
		if r.Moves() {
			return Needs{state.LevelSettings, cluster.PermissionAdmin}
		}
		return Needs{}
	},
	Preview: previewAddresses,
	About:   NodeModifyRequest.nameNode,
	Hook:    describeModifyHook,
})

// ToModify returns the request for the planner of roles.
func (r NodeModifyRequest) ToModify(o opcode.Options) roles.Modify {
	return roles.Modify{
		Node:            r.Node,
		MasterCandidate: r.MasterCandidate,
		Drained:         r.Drained,
		Offline:         r.Offline,
		MasterCapable:   r.MasterCapable,
		VMCapable:       r.VMCapable,
		AutoPromote:     r.AutoPromote,
		Force:           r.Force,
		RAPI:            o.RAPI,
	}
}

// describeModifyHook describes a change of a node that stays in the cluster.
func describeModifyHook(s *state.State, r NodeModifyRequest, n *state.Node) hooks.Op {
	out := hooks.Op{Hook: rpc.HookNodeModify, Nodes: []cluster.NodeID{s.Master, n.UUID}, Vars: map[string]string{
		"MASTER_CANDIDATE": hooks.Flag(r.MasterCandidate),
		"OFFLINE":          hooks.Flag(r.Offline),
		"DRAINED":          hooks.Flag(r.Drained),
		"MASTER_CAPABLE":   hooks.Flag(r.MasterCapable),
		"VM_CAPABLE":       hooks.Flag(r.VMCapable),
	}}
	maps.Copy(out.Vars, hooks.Place("NODE_", n.Addresses))
	addrs, err := r.ResolveAddresses(n)
	if err == nil && !slices.Equal(addrs, n.Addresses) {
		maps.Copy(out.Vars, hooks.Place("NEW_", addrs))
	}
	return out
}

// NodeRenameRequest gives a node another name.
type NodeRenameRequest struct {
	NodeRequest
	wire.NodeRename
}

// NodeRename gives a node another name.
var NodeRename = declare(Job[NodeRenameRequest]{
	Info: Info{
		ID:       opcode.NodeRename,
		Needs:    Needs{state.LevelSettings, cluster.PermissionAdmin},
		OverRAPI: true,
		Traits:   InForce,
	},
	About: NodeRenameRequest.nameNode,
	Hook: func(s *state.State, r NodeRenameRequest, n *state.Node) hooks.Op {
		return addNewName(describeModifyHook(s, NodeModifyRequest{}, n), r.NewName)
	},
})

func addNewName(op hooks.Op, text string) hooks.Op {
	if name, err := cluster.ParseName(text); err == nil {
		op.Vars["NEW_NAME"] = string(name)
	}
	return op
}

// NodeAdd follows the first contact of an admitted node. The master submits it.
var NodeAdd = declare(Job[NodeRequest]{
	Info:  Info{ID: opcode.NodeAdd, Needs: Needs{1, cluster.PermissionAdmin}, Traits: FollowsChange | CompletesLater},
	About: NodeRequest.nameNode,
	Hook:  describeAddHook,
})

// NodeReadd takes the role of a node away before it joins again.
var NodeReadd = declare(Job[NodeRequest]{
	Info: Info{
		ID:       opcode.NodeReadd,
		Needs:    Needs{state.LevelSettings, cluster.PermissionAdmin},
		OverRAPI: true,
		Revokes:  opcode.Request.TakesRole,
		Traits:   InForce | CompletesLater,
	},
	About: NodeRequest.nameNode,
	Hook:  describeAddHook,
})

func describeAddHook(s *state.State, _ NodeRequest, n *state.Node) hooks.Op {
	op := hooks.NodeAdd(n.Name, n.Addresses, n.Flags)
	op.Nodes = hooks.All(s)
	return op
}

// NodeRemoveRequest removes a node from the cluster.
type NodeRemoveRequest struct {
	NodeRequest
	Force bool `json:"force,omitempty"` // also if no person can log in to the master afterwards
}

// NodeRemove removes a node from the cluster.
var NodeRemove = declare(Job[NodeRemoveRequest]{
	Info: Info{
		ID:       opcode.NodeRemove,
		Needs:    Needs{1, cluster.PermissionAdmin},
		OverRAPI: true,
		Revokes:  opcode.Request.TakesRole,
		Traits:   InForce,
	},
	About: NodeRemoveRequest.nameNode,
	Hook: func(s *state.State, _ NodeRemoveRequest, n *state.Node) hooks.Op {
		return hooks.Op{Hook: rpc.HookNodeRemove, Nodes: hooks.All(s, n.UUID)} // without the node itself: it may be dead
	},
})

// NodeRekey gives a candidate new keys after it has lost its own. The master submits it.
var NodeRekey = declare(Job[NodeRequest]{
	Info:  Info{ID: opcode.NodeRekey, Needs: Needs{1, cluster.PermissionAdmin}, Traits: CompletesLater},
	About: NodeRequest.nameNode,
})

// HostKeysRequest accepts or rejects the pending SSH host keys of a candidate.
type HostKeysRequest struct {
	NodeRequest
	wire.HostKeysDecision
}

// NodeAcceptHostKeys is refused over RAPI: whoever may accept a candidate's host key can put
// another machine in its place.
var NodeAcceptHostKeys = declare(Job[HostKeysRequest]{
	Info:  Info{ID: opcode.NodeAcceptHostKeys, Needs: Needs{state.LevelSSH, cluster.PermissionAdmin}, Traits: InForce},
	About: HostKeysRequest.nameNode,
	Refuse: func(r HostKeysRequest) *roles.PrereqError {
		p := Prereq(roles.WrongState, "Host keys of master candidates cannot be accepted or rejected over RAPI")
		p.Hint = "On the master, as root: gnt-node accept-host-keys " + r.Node
		return p
	},
})

// Kinds of objects that have tags.
const (
	TagsOfCluster = "cluster"
	TagsOfNode    = "node"
)

// TagsSet adds tags to a node or to the cluster.
var TagsSet = declare(Job[wire.Tags]{
	Info: Info{
		ID:       opcode.TagsSet,
		Needs:    Needs{state.LevelSettings, cluster.PermissionWrite},
		OverRAPI: true,
		Traits:   ServicesFollow,
	},
	About: nameTagged,
})

// TagsDel removes tags. For a node that is a revocation, because grants and scopes follow its tags.
var TagsDel = declare(Job[wire.Tags]{
	Info: Info{
		ID:       opcode.TagsDel,
		Needs:    Needs{state.LevelSettings, cluster.PermissionWrite},
		OverRAPI: true,
		Revokes:  opcode.Request.IsRevocation,
		Traits:   ServicesFollow,
	},
	About: nameTagged,
})

func nameTagged(t wire.Tags) string {
	if t.Kind == TagsOfNode {
		return t.Name
	}
	return t.Kind
}
