package jobs

import (
	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/access"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
)

// recordKnownKeys returns the notices about the keys that a node still knows, if the operation with index
// op may have taken a role or a grant from that node. It records them as findings of the job, except for
// the secrets of which a removal has already warned.
func recordKnownKeys(r *engine.Run, op int) remaining.List {
	request := opcode.ParseRequest(r.Job.Ops[op])
	var id cluster.NodeID
	var name cluster.Name
	switch {
	case request.ID == opcode.NodeRename && r.Began != nil:
		id, _ = resolveNode(r.Began, request.Node)
		name = r.State().NameOf(id)
	case request.NodeRef() != "" && request.IsRevocation():
		id, name = resolveNode(r.State(), request.NodeRef())
	default:
		return nil
	}

	entries := access.ListKeysKnownTo(r.State(), name)
	r.RecordAccess(op, entries.OmitSecrets(listRemovedSecrets(r, id)), nil)
	return entries
}

// listRemovedSecrets returns the secrets that node id had through its grants, if the job has removed that
// node. It returns nil if an earlier master has made the change.
func listRemovedSecrets(r *engine.Run, id cluster.NodeID) []string {
	if r.Began == nil || r.Began.Node(id) == nil || r.State().Node(id) != nil {
		return nil
	}
	return r.Began.ListHeldSecrets(r.Began.Node(id))
}
