package jobs

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/sshkeys"
)

// decideHostKeys accepts or rejects a candidate's new SSH host keys, which are waiting for approval.
// Accepted keys are added to the roster. Rejected keys stay marked as rejected even if the node keeps
// reporting them.
func decideHostKeys(ctx context.Context, r *engine.Run, op ops.HostKeysRequest) (json.RawMessage, error) {
	n, err := roles.Find(r.State(), op.Node)
	if err != nil {
		return nil, err
	}

	change := state.HostKeysDecision{Node: n.UUID, Digest: op.Digest, Accept: !op.Reject}
	if _, err := state.Propose(r.State(), state.KindHostKeysDecide, change, state.Meta{Time: r.Now()}); err != nil {
		return nil, ops.AsPrereq(err)
	}

	results := describeDecision(n.PendingHostKeys, op.Reject)
	if r.DryRun {
		r.LogDryRun(fmt.Sprintf("set %s of node %s to %s", results[0][0], n.Name, results[0][1]))
		return json.Marshal(results)
	}

	result, err := r.Commit(ctx, &engine.Checkpoint{Op: r.Index, Node: *n, Results: results}, func(u *state.JobUpdate) (string, any) {
		change.Job = u
		return state.KindHostKeysDecide, change
	})
	if err != nil {
		return nil, ops.AsPrereq(err)
	}
	return result, nil
}

// describeDecision returns the name-value pairs that report the accepted or rejected host keys in the
// job's result.
func describeDecision(p *state.PendingHostKeys, reject bool) [][2]string {
	var prints []string
	for _, k := range p.Keys {
		prints = append(prints, sshkeys.Fingerprint(k))
	}
	keys := strings.Join(prints, ", ")
	if reject {
		return [][2]string{{"rejected_host_keys", keys}}
	}
	return [][2]string{{"host_keys", keys}, {"ndparams/ssh_port", fmt.Sprint(p.Port)}}
}
