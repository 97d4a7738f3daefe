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

// NodeRequest identifies the node that an operation applies to.
type NodeRequest struct {
	Node string `json:"node_name"` // name or UUID
}

func (r NodeRequest) nameNode() string { return r.Node }

// NodeModifyRequest is a request to change a node's role or addresses.
type NodeModifyRequest struct {
	NodeRequest
	wire.NodeModify
	// RoleRegular is set by the API route that assigns the role "regular". Such a request may promote a
	// drained or offline node. Clients cannot set this field in a request body.
	RoleRegular bool `json:"role_regular,omitempty"`
	// NoPromote lists the nodes that AutoPromote must not choose, because the same command demotes
	// them.
	NoPromote []string `json:"no_promote,omitempty"`
}

// NodeSetParams is the job that changes a node's role or addresses, which includes promotions and
// demotions. Package jobs implements it.
var NodeSetParams = declare(Job[NodeModifyRequest]{
	Info: Info{
		ID:            opcode.NodeSetParams,
		Needs:         Needs{Permission: cluster.PermissionWrite},
		OverRAPI:      true,
		ForGanetiSync: true,
		Revokes:       opcode.Request.IsRevocation,
		Traits:        InForce,
		Denied:        cluster.Errorf(cluster.CodeForbidden, "changing where a node is needs the permission admin"),
	},
	Raise: func(r NodeModifyRequest) Needs {
		// A new address or port redirects root's ssh on every node, so it needs a higher permission.
		if r.Moves() {
			return Needs{Permission: cluster.PermissionAdmin}
		}
		return Needs{}
	},
	Preview: previewAddresses,
	About:   NodeModifyRequest.nameNode,
	Hook:    describeModifyHook,
})

// ToModify converts r and the options o to the request type that package roles plans with.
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

// describeModifyHook returns the hook invocation for a modification of node n. The hook runs on the
// master and on n, with variables for the requested flags and the addresses.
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

// NodeRenameRequest is a request to rename a node.
type NodeRenameRequest struct {
	NodeRequest
	wire.NodeRename
}

// NodeRename is the job that renames a node.
var NodeRename = declare(Job[NodeRenameRequest]{
	Info: Info{
		ID:       opcode.NodeRename,
		Needs:    Needs{Permission: cluster.PermissionAdmin},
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

// NodeAdd is the job that completes the addition of a node. The master submits it after its first
// contact with the newly admitted node.
var NodeAdd = declare(Job[NodeRequest]{
	Info:  Info{ID: opcode.NodeAdd, Needs: Needs{Permission: cluster.PermissionAdmin}, Traits: FollowsChange | CompletesLater},
	About: NodeRequest.nameNode,
	Hook:  describeAddHook,
})

// NodeReadd is the job that revokes a node's role before the node joins the cluster again.
var NodeReadd = declare(Job[NodeRequest]{
	Info: Info{
		ID:       opcode.NodeReadd,
		Needs:    Needs{Permission: cluster.PermissionAdmin},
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

// NodeRemoveRequest is a request to remove a node from the cluster.
type NodeRemoveRequest struct {
	NodeRequest
	Force bool `json:"force,omitempty"` // remove the node even if nobody can log in to the master afterwards
}

// NodeRemove is the job that removes a node from the cluster.
var NodeRemove = declare(Job[NodeRemoveRequest]{
	Info: Info{
		ID:       opcode.NodeRemove,
		Needs:    Needs{Permission: cluster.PermissionAdmin},
		OverRAPI: true,
		Revokes:  opcode.Request.TakesRole,
		Traits:   InForce,
	},
	About: NodeRemoveRequest.nameNode,
	Hook: func(s *state.State, _ NodeRemoveRequest, n *state.Node) hooks.Op {
		// Run the hook on all nodes except the one being removed, which may be dead.
		return hooks.Op{Hook: rpc.HookNodeRemove, Nodes: hooks.All(s, n.UUID)}
	},
})

// NodeRekey is the job that gives a candidate new keys when its keys are missing. The master submits
// it.
var NodeRekey = declare(Job[NodeRequest]{
	Info:  Info{ID: opcode.NodeRekey, Needs: Needs{Permission: cluster.PermissionAdmin}, Traits: CompletesLater},
	About: NodeRequest.nameNode,
})

// HostKeysRequest is a request to accept or reject the pending SSH host keys of a candidate.
type HostKeysRequest struct {
	NodeRequest
	wire.HostKeysDecision
}

// NodeAcceptHostKeys is the job that accepts or rejects a candidate's new SSH host keys. It is refused
// over the remote API, because whoever may accept a host key can substitute another machine for the
// candidate.
var NodeAcceptHostKeys = declare(Job[HostKeysRequest]{
	Info:  Info{ID: opcode.NodeAcceptHostKeys, Needs: Needs{Permission: cluster.PermissionAdmin}, Traits: InForce},
	About: HostKeysRequest.nameNode,
	Refuse: func(r HostKeysRequest) *roles.PrereqError {
		p := Prereq(roles.WrongState, "Host keys of master candidates cannot be accepted or rejected over RAPI")
		p.Hint = "If you changed the keys on that machine, on the master, as root: gnt-node accept-host-keys " + r.Node
		return p
	},
})

// Kinds of objects that have tags.
const (
	TagsOfCluster = "cluster"
	TagsOfNode    = "node"
)

// TagsSet is the job that adds tags to a node or to the cluster.
var TagsSet = declare(Job[wire.Tags]{
	Info: Info{
		ID:       opcode.TagsSet,
		Needs:    Needs{Permission: cluster.PermissionWrite},
		OverRAPI: true,
		Traits:   ServicesFollow,
	},
	About: nameTagged,
})

// TagsDel is the job that removes tags. Removing a node's tags is treated as a revocation, because
// grants and scopes select nodes by tag.
var TagsDel = declare(Job[wire.Tags]{
	Info: Info{
		ID:       opcode.TagsDel,
		Needs:    Needs{Permission: cluster.PermissionWrite},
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
