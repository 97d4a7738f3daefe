package rapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/gorilla/mux"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// submit queues a job of one operation and answers with its number. The operation has
// the members of the given objects; opcode.New explains the summary. A master of a
// release below the feature level would not know the operation or one of its members,
// and such a master may carry it out.
func (a *api) submit(r *http.Request, level int, id, about string, objects ...any) (any, error) {
	if id, err := a.again(r); id != 0 || err != nil {
		return id, err
	}
	if err := a.b.Ready(); err != nil {
		return nil, err
	}
	o := optionsOf(r)
	if err := a.needs(max(level, o.level())); err != nil {
		return nil, err
	}
	op, err := opcode.New(id, about, append(objects, o)...)
	if err != nil {
		return nil, err
	}
	job, err := a.b.Submit(r.Context(), []json.RawMessage{op.Body}, []string{op.Summary}, actor(r), requestID(r))
	return job, a.outOfOffice(err)
}

// submitOfNode queues a job of one operation about the node in the request's path.
func (a *api) submitOfNode(r *http.Request, level int, id string, objects ...any) (any, error) {
	node, err := a.target(r)
	if err != nil {
		return nil, err
	}
	return a.submit(r, level, id, node, append(objects, opcode.Node{Name: node})...)
}

// options are the members that every operation may have.
type options struct {
	DryRun   bool `json:"dry_run,omitempty"`
	NoRotate bool `json:"no_rotate,omitempty"`
	RAPI     bool `json:"rapi,omitempty"` // the request came over the network, and must not raise privileges
}

func optionsOf(r *http.Request) options {
	return options{DryRun: flag(r, flagDryRun), NoRotate: flag(r, flagNoRotate), RAPI: !callerOf(r).Local}
}

// level returns the feature level that the options need.
func (o options) level() int {
	switch {
	case o.NoRotate:
		return state.LevelSSH
	case o.DryRun:
		return state.LevelSettings
	}
	return 1
}

// needs returns an error if the cluster is below a feature level.
func (a *api) needs(level int) error {
	s, err := a.b.State()
	if err != nil || level <= s.FeatureLevel {
		return err
	}
	return cluster.Errorf(cluster.CodeConflict, "it needs feature level %d, and the cluster is at level %d", level, s.FeatureLevel).
		WithHint("%s", s.LevelHint())
}

// outOfOffice explains the error of a change during which this node stopped being the
// master. Whether a majority has the change in its log is not known.
func (a *api) outOfOffice(err error) error {
	if !errors.Is(err, &cluster.Error{Code: cluster.CodeNotMaster}) {
		return err
	}
	if now := a.b.Ready(); errors.Is(now, &cluster.Error{Code: cluster.CodeNotMaster}) {
		return now
	}
	return cluster.Errorf(cluster.CodeNoQuorum, "this node stopped being the master while it made the change, which may still take effect").
		WithHint("when the cluster has a master again, see gnt-job list there before you repeat the command")
}

// target returns the name of the node in the request's path. If the node is not known,
// the job fails and not the request, as in Ganeti.
func (a *api) target(r *http.Request) (string, error) {
	ref := mux.Vars(r)["node"]
	if len(ref) > 253 {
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

func (a *api) modify(r *http.Request) (any, error) {
	var m wire.NodeModify
	if err := decode(r, &m); err != nil {
		return nil, err
	}
	level := 1
	if m.Moves() {
		// Root's known_hosts and ssh on every node take addresses and ports from the roster.
		if !callerOf(r).Permission.Allows(cluster.PermissionAdmin) {
			return nil, cluster.Errorf(cluster.CodeForbidden, "changing where a node is needs the permission admin")
		}
		level = state.LevelSettings
	}
	return a.submitOfNode(r, level, opcode.NodeSetParams, m)
}

func (a *api) rename(r *http.Request) (any, error) {
	var to wire.NodeRename
	if err := decode(r, &to); err != nil {
		return nil, err
	}
	return a.submitOfNode(r, state.LevelSettings, opcode.NodeRename, to)
}

func (a *api) acceptHostKeys(r *http.Request) (any, error) {
	var d wire.HostKeysDecision
	if err := decode(r, &d); err != nil {
		return nil, err
	}
	return a.submitOfNode(r, state.LevelSSH, opcode.NodeAcceptHostKeys, d)
}

func (a *api) setRole(r *http.Request) (any, error) {
	var word string
	if err := decode(r, &word); err != nil {
		return nil, err
	}
	m := wire.NodeModify{Force: flag(r, flagForce), AutoPromote: flag(r, flagAutoPromote)}
	on, off := true, false
	switch role, err := cluster.ParseRole(word); {
	case err != nil || role == cluster.RoleMaster:
		return nil, badRequest(fmt.Sprintf("Can't set '%.64s' role", word))
	case role == cluster.RoleCandidate:
		m.MasterCandidate = &on
	case role == cluster.RoleDrained:
		m.Drained = &on
	case role == cluster.RoleOffline:
		m.Offline = &on
	default:
		m.MasterCandidate, m.Drained, m.Offline = &off, &off, &off
	}
	return a.submitOfNode(r, 1, opcode.NodeSetParams, m)
}

func (a *api) remove(r *http.Request) (any, error) {
	return a.submitOfNode(r, 1, opcode.NodeRemove)
}

func (a *api) verify(r *http.Request) (any, error) {
	v := wire.Verify{IgnoreErrors: []string{}}
	if r.ContentLength != 0 {
		if err := decode(r, &v); err != nil {
			return nil, err
		}
	}
	if v.Repair && !callerOf(r).Permission.Allows(cluster.PermissionAdmin) {
		return nil, errForbidden
	}
	level := 1
	if v.DryRun {
		level = state.LevelSettings
	}
	return a.submit(r, level, opcode.ClusterVerify, "", v)
}
