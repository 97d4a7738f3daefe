package rapi

import (
	"fmt"
	"net/http"

	"github.com/gorilla/mux"

	"rolekey/cluster"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
)

// The handlers in this file change nothing themselves. Each queues a job through submitJob, which
// checks the caller, and answers with the job's number.

// maxNodeRef limits the name or UUID in a path. It is the length of the longest DNS name.
const maxNodeRef = 253

// resolveNodeName returns the full name of the node in the request's path. An unknown node's name is
// returned unchanged, so that the job fails rather than the request, as in Ganeti.
func (a *api) resolveNodeName(r *http.Request) (string, error) {
	ref := mux.Vars(r)["node"]
	if len(ref) > maxNodeRef {
		return "", errNotFound
	}
	s, err := a.b.State()
	if err != nil {
		return "", err
	}
	if n := Find(s, ref); n != nil {
		return string(n.Name), nil
	}
	return ref, nil
}

// submitNodeJob queues a job for the node in the request's path. node must point to the NodeRequest
// inside req; submitNodeJob stores the node's name there.
func submitNodeJob[R any](
	a *api, r *http.Request, job *ops.Job[R], req *R, node *ops.NodeRequest,
) (id int64, err error) {
	if node.Node, err = a.resolveNodeName(r); err != nil {
		return 0, err
	}
	return submitJob(a, r, job, *req)
}

func (a *api) modifyNode(r *http.Request) (any, error) {
	req := ops.NodeModifyRequest{NoPromote: paramNoPromote.listValues(r.URL.Query())}
	if err := decodeBody(r, &req.NodeModify); err != nil {
		return nil, err
	}
	return a.submitModification(r, req)
}

// submitModification queues a change of a node's role or addresses. "rolekey ganeti sync" may ask for
// only some of these changes.
func (a *api) submitModification(r *http.Request, req ops.NodeModifyRequest) (any, error) {
	if getCaller(r).isGanetiSync() {
		if err := req.CheckSyncRequest(); err != nil {
			return nil, err
		}
	}
	return submitNodeJob(a, r, ops.NodeSetParams, &req, &req.NodeRequest)
}

func (a *api) renameNode(r *http.Request) (any, error) {
	var req ops.NodeRenameRequest
	if err := decodeBody(r, &req.NodeRename); err != nil {
		return nil, err
	}
	return submitNodeJob(a, r, ops.NodeRename, &req, &req.NodeRequest)
}

func (a *api) acceptHostKeys(r *http.Request) (any, error) {
	var req ops.HostKeysRequest
	if err := decodeBody(r, &req.HostKeysDecision); err != nil {
		return nil, err
	}
	return submitNodeJob(a, r, ops.NodeAcceptHostKeys, &req, &req.NodeRequest)
}

// roleHint describes the body that setRole expects.
const roleHint = `the roles that can be set are master-candidate, regular, drained and offline. ` +
	`The body is a JSON string, whose double quotes the shell must not remove: curl -d '"regular"'`

// setRole is like modifyNode, but the request body is just the name of the node's new role. It refuses
// the master role, which only a failover can assign.
func (a *api) setRole(r *http.Request) (any, error) {
	var word string
	if err := decodeBody(r, &word); err != nil {
		return nil, hintedError{err, roleHint}
	}

	m := wire.NodeModify{Force: hasFlag(r, flagForce), AutoPromote: hasFlag(r, flagAutoPromote)}
	on, off := true, false
	role, err := cluster.ParseRole(word)
	switch {
	case err != nil || role == cluster.RoleMaster:
		return nil, hintedError{badRequest(fmt.Sprintf("Can't set '%.64s' role", word)), roleHint}
	case role == cluster.RoleCandidate:
		m.MasterCandidate = &on
	case role == cluster.RoleDrained:
		m.Drained = &on
	case role == cluster.RoleOffline:
		m.Offline = &on
	default:
		m.MasterCandidate = &off
		m.Drained = &off
		m.Offline = &off
	}

	req := ops.NodeModifyRequest{NodeModify: m, RoleRegular: role == cluster.RoleRegular}
	return a.submitModification(r, req)
}

func (a *api) removeNode(r *http.Request) (any, error) {
	req := ops.NodeRemoveRequest{Force: hasFlag(r, flagForce)}
	return submitNodeJob(a, r, ops.NodeRemove, &req, &req.NodeRequest)
}
