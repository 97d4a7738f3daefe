package rapi

import (
	"net/http"

	"rolekey/cluster"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// listLockedNodes returns the candidates that wait to be unlocked.
func (a *api) listLockedNodes() (ids []cluster.NodeID) {
	for _, n := range a.b.Nodes() {
		if n.Locked {
			ids = append(ids, n.Node)
		}
	}
	return ids
}

func (a *api) makeLockProof(r *http.Request) (any, error) {
	return runCall(a, r, ops.LockProof, ops.NoRequest{}, func(_ *http.Request, s *state.State, _ ops.NoRequest) (any, error) {
		return a.proof.MakeProof(s, a.now()), nil
	})
}

// setLock queues the job that turns autolock of the candidates' data on or off, or replaces the
// cluster's spare unlock key.
func (a *api) setLock(r *http.Request) (any, error) {
	var body wire.LockSet
	if err := decodeBody(r, &body); err != nil {
		return nil, err
	}

	s, err := a.b.State()
	if err != nil {
		return nil, err
	}

	req, err := a.proof.PlanLock(s, body, hasFlag(r, flagDryRun), a.now())
	if err != nil {
		return nil, err
	}
	return submitJob(a, r, ops.ClusterLock, req)
}
