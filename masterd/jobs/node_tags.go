package jobs

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

func setTags(ctx context.Context, r *engine.Run, op wire.Tags) (json.RawMessage, error) {
	n, err := checkTags(r, &op)
	if err != nil {
		return nil, err
	}

	after := len(op.Tags)
	for _, t := range listTags(r, n) {
		if !slices.Contains(op.Tags, t) {
			after++
		}
	}
	if most := r.State().MaxTags(); after > most {
		return nil, ops.Prereq(roles.WrongState, "There would be %d tags, and the limit is %d", after, most)
	}

	return changeTags(ctx, r, n, op.Tags, nil)
}

func deleteTags(ctx context.Context, r *engine.Run, op wire.Tags) (json.RawMessage, error) {
	n, err := checkTags(r, &op)
	if err != nil {
		return nil, err
	}
	have := listTags(r, n)
	missing := slices.DeleteFunc(slices.Clone(op.Tags), func(t string) bool { return slices.Contains(have, t) })
	if len(missing) > 0 {
		return nil, ops.Prereq(roles.UnknownEntity, "Tag(s) %s not found", strings.Join(missing, ", "))
	}
	return changeTags(ctx, r, n, nil, op.Tags)
}

// checkTags validates a request to add or remove tags, and sorts and deduplicates op.Tags. It returns
// the target node, or nil if the request is for the cluster's tags.
func checkTags(r *engine.Run, op *wire.Tags) (n *state.Node, err error) {
	switch op.Kind {
	case ops.TagsOfCluster:
	case ops.TagsOfNode:
		if n, err = roles.Find(r.State(), op.Name); err != nil {
			return nil, err
		}
	default:
		return nil, ops.Prereq(roles.WrongInput, "Objects of kind '%.40s' have no tags", op.Kind)
	}

	slices.Sort(op.Tags)
	op.Tags = slices.Compact(op.Tags)
	if len(op.Tags) == 0 {
		return nil, ops.Prereq(roles.WrongInput, "Please name at least one tag")
	}
	if err := state.CheckTags(op.Tags); err != nil {
		return nil, ops.Prereq(roles.WrongInput, "%v", err)
	}
	return n, nil
}

func listTags(r *engine.Run, n *state.Node) []string {
	if n == nil {
		return r.State().Cluster.Tags
	}
	return n.Tags
}

// changeTags adds and removes tags on node n, or on the cluster if n is nil. The same raft entry also
// marks the operation as finished.
func changeTags(ctx context.Context, r *engine.Run, n *state.Node, add, del []string) (json.RawMessage, error) {
	result := json.RawMessage("null")
	command := func(u *state.JobUpdate) (string, any) {
		if n != nil {
			return state.KindNodeChange, state.NodeChange{Node: n.UUID, AddTags: add, DelTags: del, Job: u}
		}
		return state.KindClusterChange, state.ClusterChange{AddTags: add, DelTags: del, Job: u}
	}

	if r.DryRun {
		if err := r.CheckCommand(command(nil)); err != nil {
			return nil, err
		}
		r.LogDryRun(fmt.Sprintf("change the tags of %s: add [%s], remove [%s]", nameObject(n), strings.Join(add, " "), strings.Join(del, " ")))
		if n != nil {
			next := r.SimulateCommand(command(nil))
			logTaggedAccess(r, next, n.UUID, add)
			if len(del) > 0 {
				previewLostKeys(ctx, r, next, n)
				previewKnownKeys(r, next, n)
			}
		}
		return result, nil
	}

	if err := r.CancelSuperseded(ctx); err != nil {
		return nil, err
	}

	r.WarnOfCommand(func() (string, any) { return command(nil) })
	kind, body := command(r.BuildFinalUpdate(result))
	propagation, err := r.Change(ctx, kind, body)
	if err != nil {
		return nil, err
	}
	r.ClearUpdate()

	if n != nil {
		logTaggedAccess(r, r.State(), n.UUID, add)
	}
	// Grants and scopes select nodes by tag. If either is in use, report which nodes have received the
	// new map.
	if s := r.State(); propagation.All > 0 && (s.Grants != nil || len(s.HeadMap().ScopeNodes) > 0) {
		r.ReportPropagation(propagation)
	}
	return result, nil
}

func nameObject(n *state.Node) string {
	if n == nil {
		return "the cluster"
	}
	return "node " + string(n.Name)
}
